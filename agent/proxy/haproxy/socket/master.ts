// Talks to HAProxy's master process, which starts a new worker process for each reload.
import { join } from 'node:path'
import { sleep } from '../../../../runtime/clock.ts'
import { StatusError, ignoreCodes } from '../../../../runtime/errors.ts'
import { MASTER_SOCKET, RUNTIME_SOCKET } from '../types.ts'
import { HaproxyConnection, type HaproxyConnectionDeps } from './connection.ts'
import { readWorkerId } from './read-back.ts'

/** Loading thousands of certificates takes several seconds of CPU time. */
const LOAD_TIMEOUT_MS = 60_000
const MASTER_RESTART_MS = 2_000
const POLL_MS = 25
/** The sockets may be closed or unresponsive while HAProxy loads its configuration. */
const whileLoading = ignoreCodes('NotFound', 'Unavailable', 'DeadlineExceeded')

/** Returns the ID of the current worker, or undefined if HAProxy is not running. */
export async function findWorker(
  deps: HaproxyConnectionDeps,
  dir: string,
): Promise<string | undefined> {
  try {
    return await HaproxyConnection.use(deps, join(dir, RUNTIME_SOCKET), readWorkerId)
  } catch (error) {
    ignoreCodes('NotFound')(error)
    if ((await askMaster(deps, dir, 'show proc').catch(ignoreCodes('NotFound'))) === undefined)
      return undefined
    // A worker whose socket is missing may still be forwarding requests.
    throw new StatusError('Unavailable', `HAProxy does not listen on ${join(dir, RUNTIME_SOCKET)}`)
  }
}

/** Waits until a worker other than `previousId` responds, and returns its ID. */
export async function awaitWorker(
  deps: HaproxyConnectionDeps,
  dir: string,
  previousId?: string,
  checkFailure?: () => Promise<void>,
): Promise<string> {
  const deadlineMs = deps.clock.monotonic() + LOAD_TIMEOUT_MS
  while (deps.clock.monotonic() < deadlineMs) {
    const id = await findWorker(deps, dir).catch(whileLoading)
    if (id !== undefined && id !== previousId) return id
    await checkFailure?.()
    await sleep(deps.clock, POLL_MS)
  }
  const message = `HAProxy started no new worker within ${LOAD_TIMEOUT_MS / 1_000} s`
  throw new StatusError('DeadlineExceeded', message)
}

/** Reloads HAProxy, and returns the ID of the new worker. After a failure, the old one continues. */
export async function reloadWorker(
  deps: HaproxyConnectionDeps,
  dir: string,
  workerId: string,
): Promise<string> {
  const failuresBefore = failedReloads(await askMaster(deps, dir, 'show proc'))
  // HAProxy 2.6 disconnects without a response, so only a new worker proves success.
  const output = (await askMaster(deps, dir, 'reload').catch(whileLoading)) ?? ''
  return awaitWorker(deps, dir, workerId, async () => {
    const processes = await askMaster(deps, dir, 'show proc').catch(whileLoading)
    if (failedReloads(processes ?? '') <= failuresBefore) return
    const [, alert = 'see its log for the cause'] = /^\[ALERT\][^:]*: (.*)$/m.exec(output) ?? []
    throw new StatusError('FailedPrecondition', `HAProxy failed to reload: ${alert}`)
  })
}

/** Returns the pids of the replaced workers that are still finishing their connections. */
export async function listOldWorkers(
  deps: HaproxyConnectionDeps,
  dir: string,
): Promise<readonly string[]> {
  const [, section = ''] = /^# old workers\n([^#]*)/m.exec(await listProcesses(deps, dir)) ?? []
  return section.match(/^\d+/gm) ?? []
}

/** The master may still be restarting itself when a reload's new worker already responds. */
async function listProcesses(deps: HaproxyConnectionDeps, dir: string): Promise<string> {
  const deadlineMs = deps.clock.monotonic() + MASTER_RESTART_MS
  while (deps.clock.monotonic() < deadlineMs) {
    const output = await askMaster(deps, dir, 'show proc').catch(
      ignoreCodes('NotFound', 'Unavailable'),
    )
    if (output !== undefined) return output
    await sleep(deps.clock, POLL_MS)
  }
  return askMaster(deps, dir, 'show proc')
}

/** Runs a command in any worker. Only the current one has a socket of its own. */
export const askWorker = (
  deps: HaproxyConnectionDeps,
  dir: string,
  pid: string,
  text: string,
): Promise<string> => askMaster(deps, dir, `@!${pid} ${text}`)

const askMaster = (deps: HaproxyConnectionDeps, dir: string, text: string): Promise<string> =>
  HaproxyConnection.use(deps, join(dir, MASTER_SOCKET), connection => connection.finish(text))

const failedReloads = (processes: string): number =>
  Number(/\[failed: *(\d+)\]/.exec(processes)?.[1] ?? 0)
