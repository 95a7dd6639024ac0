import { connect, type NetConnectOpts } from 'node:net'
import { splitAddress } from './address.ts'

/**
 * Opens a connection and immediately closes it. If the connection fails, resolves with the error.
 */
export function tryConnect(options: NetConnectOpts): Promise<NodeJS.ErrnoException | undefined> {
  return new Promise(resolve => {
    const socket = connect(options)
    const end = (error?: Error): void => {
      socket.destroy()
      resolve(error)
    }
    socket.on('connect', () => end())
    socket.on('timeout', () =>
      end(new Error(`no response within ${(options.timeout ?? 0) / 1_000} s`)),
    )
    socket.on('error', end)
  })
}

/** Whether a process is listening on the Unix socket at the given path. */
export async function isListening(path: string): Promise<boolean> {
  return (await tryConnect({ path })) === undefined
}

/**
 * Whether the host at `address` (host:port) is reachable, meaning that it accepts or refuses a
 * connection. Timeouts and routing errors return false.
 * @param timeoutMs maximum time to wait for a response
 */
export async function isHostReachable(address: string, timeoutMs: number): Promise<boolean> {
  const error = await tryConnect({ ...splitAddress(address), timeout: timeoutMs })
  return error === undefined || error.code === 'ECONNREFUSED'
}

/** Returns the first bytes that a server sends after a connection is opened, or ''. */
export function readGreeting(address: string, timeoutMs: number): Promise<string> {
  return new Promise(resolve => {
    const socket = connect({ ...splitAddress(address), timeout: timeoutMs })
    const end = (greeting = ''): void => {
      socket.destroy()
      resolve(greeting)
    }
    socket.on('data', data => end(data.toString('latin1')))
    for (const event of ['end', 'timeout', 'error']) socket.on(event, () => end())
  })
}
