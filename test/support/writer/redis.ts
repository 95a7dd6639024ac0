// A Redis Cluster client that follows redirects, for commands with a reply of one line.
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { type KeyStore, REQUEST_TIMEOUT_MS } from './store.ts'

const REDIRECTS_MAX = 3

export function redisStore(addresses: readonly string[]): KeyStore {
  const sockets = new Map<string, Socket>()
  let failures = 0

  const send = async (address: string, command: string): Promise<string> => {
    const open = sockets.get(address)
    const socket = open?.writable ? open : connect(6379, address).on('error', () => undefined)
    sockets.set(address, socket)
    try {
      socket.write(`${command}\r\n`)
      const signal = AbortSignal.timeout(REQUEST_TIMEOUT_MS)
      return String(await once(socket, 'data', { signal })).trim()
    } catch (error) {
      socket.destroy()
      return `-${address}: ${String(error)}`
    }
  }
  const call = async (command: string): Promise<string> => {
    let reply = await send(addresses[failures % addresses.length] ?? '', command)
    for (let hop = 0; hop < REDIRECTS_MAX && reply.startsWith('-MOVED'); hop++)
      reply = await send(reply.split(/[ :]/)[2] ?? '', command)
    if (!reply.startsWith('-')) return reply
    failures++
    throw new Error(reply)
  }
  return {
    async write(key) {
      await call(`SET ${key} 1`)
    },
    async missing(keys) {
      const missing = []
      for (const key of keys) if ((await call(`EXISTS ${key}`)) !== ':1') missing.push(key)
      return missing
    },
  }
}
