import { existsSync } from 'node:fs'
import { connect as dial } from 'node:net'
import { sleep, systemClock } from '../runtime/clock.ts'
import { Failure } from './failure.ts'
import { isStartedBySystemd, startAdvice } from './systemd-unit.ts'

const REMOTE_ADVICE = [
  'log in to a cluster: skein login https://MANAGER',
  'or connect over SSH: skein context create --host ssh://USER@MANAGER NAME',
]

/** `systemctl start` returns about a second before the daemon listens. */
const START_LIMIT_MS = 10_000
const RETRY_MS = 100

/**
 * Makes a test connection, because the socket error is more informative than the gRPC error. Waits
 * for a daemon that is still starting.
 */
export async function probe(
  path: string,
  isStarted = (): boolean => isStartedBySystemd(path, existsSync),
  clock = systemClock,
): Promise<void> {
  const endMs = clock.monotonic() + START_LIMIT_MS
  for (;;) {
    const error = await connectionError(path)
    if (!error) return
    const isAbsent = error.code === 'ENOENT' || error.code === 'ECONNREFUSED'
    if (!isAbsent || !isStarted() || clock.monotonic() >= endMs) throw unreachable(path, error)
    await sleep(clock, RETRY_MS)
  }
}

function connectionError(path: string): Promise<NodeJS.ErrnoException | undefined> {
  return new Promise(resolve => {
    const socket = dial(path)
    socket.once('connect', () => {
      socket.destroy()
      resolve(undefined)
    })
    socket.once('error', resolve)
  })
}

function unreachable(path: string, error: NodeJS.ErrnoException): Failure {
  if (process.platform !== 'linux')
    return new Failure('no cluster is selected, and the Skein daemon runs only on Linux', {
      why: [`cannot connect to ${path}`],
      next: REMOTE_ADVICE,
      cause: error,
    })
  if (error.code === 'EACCES') {
    return new Failure(`permission denied while connecting to the Skein daemon at ${path}`, {
      why: ['only root and members of the group "skein" can access the socket'],
      next: ['run the command as root, or run `sudo usermod -aG skein $USER` and log in again'],
      cause: error,
    })
  }
  const why =
    error.code === 'ENOENT'
      ? 'the socket does not exist'
      : error.code === 'ECONNREFUSED'
        ? 'the socket exists, but no daemon is listening on it'
        : error.message
  return new Failure(`cannot connect to the Skein daemon at ${path}`, {
    why: [why],
    next: [
      ...startAdvice(path, existsSync),
      'or connect to a different daemon: skein -H unix:///path …',
      'or log in to a remote cluster: skein login https://MANAGER',
    ],
    cause: error,
  })
}
