// A Redis Cluster client that follows redirects, for commands with a reply of one line.
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { type KeyStore, REQUEST_TIMEOUT_MS } from './store.ts'

const REDIRECTS_MAX = 3

/** Keys with the same hash tag can be read together. The keys end in a counter. */
const tagOf = (key: string): string => `{${key.slice(-2)}}`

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
  const hasAll = async (keys: readonly string[]): Promise<boolean> =>
    (await call(`EXISTS ${keys.map(key => tagOf(key) + key).join(' ')}`)) === `:${keys.length}`
  return {
    async write(key) {
      await call(`SET ${tagOf(key)}${key} 1`)
    },
    async missing(keys) {
      const missing = []
      for (const batch of Map.groupBy(keys, tagOf).values()) {
        if (await hasAll(batch)) continue
        for (const key of batch) if (!(await hasAll([key]))) missing.push(key)
      }
      return missing
    },
  }
}
