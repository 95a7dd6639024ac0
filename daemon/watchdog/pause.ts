// Ends the pause of a backup or checkpoint if the daemon dies or hangs. The process exists only
// during the pause.
import type { ChildProcess } from 'node:child_process'
import { resolve } from 'node:path'
import type { PauseWatch } from '../../agent/volumes/suspension.ts'
import type { Clock } from '../../runtime/clock.ts'
import { messageOf } from '../../runtime/errors.ts'
import type { Log } from '../../runtime/log.ts'
import { leaveCgroups } from './cgroup.ts'
import { NODE, startScript } from './shell.ts'

const NAME = 'pause-watchdog'
const HEARTBEAT_MS = 1_000
/** The daemon counts as hung after this long without a heartbeat. */
const SILENCE_MS = 10_000

/**
 * Checks the container's state, because the engine also responds with 500 if it is not paused.
 * Retries until the next daemon has resumed the containers and removed the record. Removing the
 * record here keeps that daemon from ending a pause that a user makes in the meantime.
 */
const UNPAUSE = `const { SOCKET: socketPath, RECORD, IDS } = process.env
const call = (method, path) => new Promise((done, fail) =>
  http.request({ socketPath, method, path: "/containers/" + path }, done).on("error", fail).end())
  .then(require("stream/consumers").text)
const unpause = id => call("POST", id + "/unpause").then(() => call("GET", id + "/json"))
  .then(body => JSON.parse(body).State?.Paused, () => true)
  .then(isPaused => isPaused && require("timers/promises").setTimeout(1000)
    .then(() => fs.existsSync(RECORD) ? unpause(id) : process.exit()))
Promise.all(IDS.split(" ").map(unpause)).then(() => fs.rmSync(RECORD, { force: true }))`

/**
 * Standard input has a line for each heartbeat, the first once the process is in its cgroup, and
 * closes when the daemon exits. The `sleep` lets the engine finish a pause that is in progress.
 */
const SCRIPT = `trap '' HUP INT TERM
read -r _
command -v timeout >/dev/null || exit 127
while timeout -s KILL ${SILENCE_MS / 1_000} sh -c 'read -r _'; do :; done
sleep 1
exec ${NODE} -e '${UNPAUSE}'`

export interface PauseWatchdogDeps {
  readonly engineSocket: string
  readonly hostRoot: string
  readonly isInContainer: boolean
  readonly clock: Clock
  readonly log: Log
}

/** Never throws, because a backup without a watchdog is better than no backup. */
export function watchPause(
  deps: PauseWatchdogDeps,
  containerIds: readonly string[],
  record: string,
): PauseWatch {
  const { clock } = deps
  const child = start(deps, containerIds, record)
  let lastBeatMs = clock.monotonic()
  let wasSilent = false
  let cancel: () => void
  const hasLapsed = (): boolean => wasSilent || clock.monotonic() - lastBeatMs >= SILENCE_MS
  const beat = (): void => {
    wasSilent = hasLapsed()
    lastBeatMs = clock.monotonic()
    child?.stdin?.write('\n')
    cancel = clock.after(HEARTBEAT_MS, beat)
  }
  beat()
  return {
    hasLapsed,
    end() {
      cancel()
      child?.kill('SIGKILL')
      child?.stdin?.destroy()
    },
  }
}

function start(
  { engineSocket, hostRoot, isInContainer, log }: PauseWatchdogDeps,
  containerIds: readonly string[],
  record: string,
): ChildProcess | undefined {
  const failed = (error: unknown): void =>
    log.warn('the pause watchdog failed; containers stay paused if the daemon dies now', {
      error: messageOf(error),
    })
  const variables = {
    SOCKET: resolve(engineSocket),
    RECORD: resolve(record),
    IDS: containerIds.join(' '),
  }
  let child: ChildProcess | undefined
  try {
    child = startScript(NAME, SCRIPT, variables, isInContainer)
    child.on('error', failed)
    child.on('exit', code => code && failed(`${NAME} exited with code ${code}`))
    child.stdin?.on('error', () => undefined)
    if (child.pid) leaveCgroups(child.pid, isInContainer, hostRoot)
  } catch (error) {
    failed(error)
  }
  return child
}
