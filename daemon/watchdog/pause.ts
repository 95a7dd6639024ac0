// Resumes the containers that a backup or checkpoint has paused or stopped, if the daemon dies or
// hangs. The process exists only during the pause.
import type { ChildProcess } from 'node:child_process'
import { resolve } from 'node:path'
import { GRACE_MAX_MS } from '../../agent/executor/docker/adapter.ts'
import type { PauseWatch, SuspendMode } from '../../agent/volumes/suspension.ts'
import type { Clock } from '../../runtime/clock.ts'
import { messageOf, StatusError } from '../../runtime/errors.ts'
import type { Log } from '../../runtime/log.ts'
import { leaveCgroups } from './cgroup.ts'
import { NODE, onScriptEnd, REQUIRE_NODE, startScript, type WatchdogHost } from './shell.ts'

const NAME = 'pause-watchdog'
const HEARTBEAT_MS = 1_000
/** The daemon counts as hung after this long without a heartbeat. */
const SILENCE_MS = 10_000

/**
 * Each step checks the container's state, because the engine also responds with 500 if it is not
 * paused, and because a stop may still be in progress. Steps are retried until the next daemon has
 * resumed the containers and removed the record. Removing the record here keeps that daemon from
 * ending a pause or stop that a user makes in the meantime. A stop may take as long as
 * graceMsOf() allows.
 */
const RESUME = `const { SOCKET: socketPath, RECORD, IDS, MODE } = process.env
const call = (method, path) => new Promise((done, fail) =>
  http.request({ socketPath, method, path: "/containers/" + path }, done).on("error", fail).end())
  .then(require("stream/consumers").text)
const inspect = id => call("GET", id + "/json").then(JSON.parse)
const unpause = id => call("POST", id + "/unpause").then(() => inspect(id))
  .then(({ State }) => !State?.Paused)
const start = async id => {
  const { State, Config } = await inspect(id)
  if (!State?.Running) return !State || (await call("POST", id + "/start")) === ""
  const graceS = Config.StopTimeout ?? -1
  return process.uptime() > (graceS < 0 ? ${GRACE_MAX_MS / 1_000} : graceS) + 15
}
const resume = id => (MODE === "paused" ? unpause : start)(id).catch(() => false)
  .then(isDone => isDone || require("timers/promises").setTimeout(1000)
    .then(() => fs.existsSync(RECORD) ? resume(id) : process.exit()))
const ids = IDS.split(" ")
Promise.all(ids.map(resume)).then(() => {
  const isComplete = fs.existsSync(RECORD) && fs.readFileSync(RECORD, "utf8") === ids.join("\\n")
  if (isComplete) fs.rmSync(RECORD, { force: true })
})`

/**
 * Standard input has a line for each heartbeat, the first once the process is in its cgroup, and
 * closes when the daemon exits. The script prints a line once it has found everything that it
 * needs. The `sleep` lets the engine finish a pause that is in progress.
 */
const SCRIPT = `trap '' HUP INT TERM
read -r _
${REQUIRE_NODE}
echo
while timeout -s KILL ${SILENCE_MS / 1_000} sh -c 'read -r _'; do :; done
sleep 1
exec ${NODE} -e '${RESUME}'`

export interface PauseWatchdogDeps extends WatchdogHost {
  readonly engineSocket: string
  readonly hostRoot: string
  readonly clock: Clock
  readonly log: Log
  /** Whether the fencing watchdog stops this container if the daemon dies. */
  isFenced(containerId: string): boolean
}

/** Never throws. A watchdog that cannot start rejects `ready`. */
export function watchPause(
  deps: PauseWatchdogDeps,
  containerIds: readonly string[],
  record: string,
  mode: SuspendMode,
): PauseWatch {
  const { clock } = deps
  // Starting a container that has been fenced could give its volume a second writer.
  const ids = containerIds.filter(id => mode === 'paused' || !deps.isFenced(id))
  const { promise: ready, resolve: confirm, reject } = Promise.withResolvers<void>()
  const refuse = (cause: string): void => {
    const message = `no container was ${mode}, because the watchdog that resumes them if the daemon dies cannot start: ${cause}`
    reject(new StatusError('FailedPrecondition', message))
  }
  let child: ChildProcess | undefined
  try {
    if (ids.length === 0) confirm()
    else child = start(deps, ids, record, mode, { confirm, refuse })
  } catch (error) {
    refuse(messageOf(error))
  }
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
    ready,
    hasLapsed,
    end() {
      cancel()
      child?.kill('SIGKILL')
      child?.stdin?.destroy()
    },
  }
}

function start(
  deps: PauseWatchdogDeps,
  containerIds: readonly string[],
  record: string,
  mode: SuspendMode,
  { confirm, refuse }: { readonly confirm: () => void; readonly refuse: (cause: string) => void },
): ChildProcess {
  const warn = (error: string): void =>
    deps.log.warn(`the pause watchdog failed; containers may stay ${mode} if the daemon dies now`, {
      error,
    })
  const variables = {
    SOCKET: resolve(deps.engineSocket),
    RECORD: resolve(record),
    IDS: containerIds.join(' '),
    MODE: mode,
  }
  const child = startScript(NAME, SCRIPT, variables, deps)
  let hasStarted = false
  child.stdout?.once('data', () => {
    hasStarted = true
    confirm()
  })
  onScriptEnd(NAME, child, cause => {
    if (!hasStarted) refuse(cause)
    else if (!child.killed && child.exitCode !== 0) warn(cause)
  })
  try {
    if (child.pid) leaveCgroups(child.pid, deps.isInContainer, deps.hostRoot)
  } catch (error) {
    // It still acts if the daemon hangs, or dies without its cgroup being killed.
    warn(messageOf(error))
  }
  return child
}
