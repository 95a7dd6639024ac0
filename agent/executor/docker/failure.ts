// Pure functions that build user-facing error messages, with remedies, for failed containers and
// engine calls.
import type Dockerode from 'dockerode'
import type { ContainerStatus } from '../../../proto/index.ts'
import { type Code, StatusError, type Reason } from '../../../runtime/errors.ts'
import type { Observation } from '../types.ts'
import { isRateLimitMessage } from '../../../services/docker/images/rate-limits.ts'
import { pluralize } from '../../../services/format/counted.ts'
import { lastLinesWithError } from '../../../services/logs/crash-output.ts'
import type { OomCause } from '../../memory/kill-log.ts'

/** How many log lines to read from a failed container. A stack trace can be this long. */
export const LAST_LINES = 200
/** How many of those lines to save, and the maximum length of each line. */
const SAVED_LINES = 20
const MAX_LINE_CHARACTERS = 2_048
const MIB = 1_048_576

/** Linux signal names, ordered by signal number starting at 1. */
const SIGNALS =
  'HUP INT QUIT ILL TRAP ABRT BUS FPE KILL USR1 SEGV USR2 PIPE ALRM TERM STKFLT CHLD CONT STOP TSTP TTIN TTOU URG XCPU XFSZ VTALRM PROF WINCH IO PWR SYS'
    .split(' ')
    .map(name => `SIG${name}`)

type Inspect = Pick<Dockerode.ContainerInspectInfo, 'Id' | 'State'> & {
  readonly HostConfig: { readonly Memory?: number | undefined }
  readonly oomCause?: OomCause
}

/**
 * Converts a container's inspect data to the status that is reported to the managers. `lastLines`
 * is empty unless the container failed, is failing or belongs to a job.
 */
export function containerStatus(inspect: Inspect, lastLines: readonly string[]): ContainerStatus {
  const { State: state } = inspect
  const hasSucceeded = phaseOf(state.Status) === 'exited' && state.ExitCode === 0
  const saved = hasSucceeded
    ? lastLines.slice(-SAVED_LINES)
    : lastLinesWithError(lastLines, SAVED_LINES)
  return {
    containerId: inspect.Id,
    pid: state.Pid,
    exitCode: state.ExitCode,
    oomKilled: state.OOMKilled,
    signal: phaseOf(state.Status) === 'exited' ? (signalOf(state.ExitCode) ?? '') : '',
    lastLogLines: saved.map(line => line.slice(0, MAX_LINE_CHARACTERS)),
    health: healthOf(inspect),
    state: '',
    networkIds: [],
    macs: {},
    warnings: [],
    exposedPorts: [],
    crashLoop: null,
    listeners: null,
  }
}

/** Maps the engine's container states to phases. */
export function phaseOf(status: string): 'created' | 'running' | 'exited' {
  if (status === 'created') return 'created'
  return status === 'exited' || status === 'dead' || status === 'removing' ? 'exited' : 'running'
}

/** Returns the container's health status, or an empty string if it has no health check. */
export function healthOf(inspect: Inspect): Observation['health'] {
  const status = inspect.State.Health?.Status
  return status === 'starting' || status === 'healthy' || status === 'unhealthy' ? status : ''
}

/**
 * Describes the last failed probe, for example `health check failed 3 times: connection refused`.
 */
export function healthFailure(inspect: Inspect): string {
  const health = inspect.State.Health
  const last = health?.Log.at(-1)
  const output =
    last?.Output.trim().slice(0, MAX_LINE_CHARACTERS) || `exit code ${last?.ExitCode ?? 1}`
  return `health check failed ${pluralize(health?.FailingStreak ?? 0, 'time')}: ${output}`
}

/** Returns the reason why a container failed, or an empty string if it exited normally. */
export function exitFailure(inspect: Inspect): string {
  const { ExitCode: exitCode, OOMKilled: oomKilled, Error: error } = inspect.State
  const detail = error ? `: ${error}` : ''
  const signal = signalOf(exitCode)
  if (oomKilled) {
    const memory = oomText(inspect)
    return signal === 'SIGKILL'
      ? `killed by SIGKILL: ${memory}`
      : `exited with code ${exitCode} after one of its processes was killed: ${memory}`
  }
  if (signal) return `killed by ${signal} (exit code ${exitCode})${detail}`
  return exitCode === 0 && !error ? '' : `exited with code ${exitCode}${detail}`
}

/**
 * Returns the signal that an exit code represents, such as SIGKILL for 137, or undefined if it
 * represents no signal.
 */
export function signalOf(exitCode: number): string | undefined {
  return exitCode > 128 ? SIGNALS[exitCode - 129] : undefined
}

/**
 * Converts a pull error to a user-facing error. Errors that are not known to be permanent become
 * Unavailable and are retried.
 */
export function pullFailure(image: string, error: StatusError): StatusError {
  const { message } = error
  const wrap = (code: Code, what: string): StatusError =>
    new StatusError(code, `image ${image} ${what}: ${message}`, { cause: error, reason: 'image' })
  if (isRateLimitMessage(message)) return wrap('Unavailable', 'could not be pulled')
  if (/denied|unauthorized|authentication required|no basic auth credentials/i.test(message)) {
    return wrap('PermissionDenied', 'not found, or pull access was denied')
  }
  const gone = /not found|manifest unknown|no such image|no matching manifest/i.test(message)
  if (error.code === 'NotFound' || gone) return wrap('NotFound', 'not found')
  if (/invalid reference format|invalid tag/i.test(message) || error.code === 'InvalidArgument') {
    return wrap('InvalidArgument', 'is not a valid image reference')
  }
  return wrap('Unavailable', 'could not be pulled')
}

/** Converts an error from a container create or start call to a user-facing error. */
export function runFailure(image: string, error: StatusError): StatusError {
  const { message } = error
  const wrap = (code: Code, reason: Reason | undefined, text: string): StatusError =>
    new StatusError(code, text, { cause: error, reason })
  const port = busyPort(message)
  if (port !== undefined)
    return wrap(
      'FailedPrecondition',
      'port',
      `port ${port} is already in use on this node: ${message}`,
    )
  if (/no such image/i.test(message))
    return wrap(
      error.code === 'Aborted' ? 'Aborted' : 'NotFound',
      'image',
      `image ${image} not found: ${message}`,
    )
  if (/bind source path does not exist/.test(message))
    return wrap(
      error.code,
      'mount',
      `${message} on this node; use a volume or configs instead, or constrain the service to a node that has the path (node.hostname==NAME)`,
    )
  const reason = ENGINE_REASONS.find(([pattern]) => pattern.test(message))?.[1]
  return reason ? wrap(error.code, reason, message) : error
}

const ENGINE_REASONS: readonly (readonly [RegExp, Reason])[] = [
  [/^image with reference \S+ was found but .*\bplatform\b/, 'other-platform'],
  [/already in use|already allocated/, 'in-use'],
  [/\bmount\b|volume/i, 'mount'],
  [/\bnetwork\b|gateway|subnet/i, 'network'],
]

/** Extracts the host port that is in use from the engine's error message. */
function busyPort(message: string): string | undefined {
  if (!/port is already allocated|address already in use/i.test(message)) return undefined
  const bound =
    /(?:Bind for|listen \w+|host port(?: for)?|expose port)[^\d]*(?:[\d.]+|\[[\da-f:]*\]|:*):(\d+)/i
  return bound.exec(message)?.[1] ?? /:(\d+)/.exec(message)?.[1]
}

function oomText({ oomCause, HostConfig: { Memory } }: Inspect): string {
  if (oomCause === 'node' || oomCause === 'neighbours') return 'the node ran out of memory'
  const doubt = oomCause !== 'limit' && Memory ? ', either in the container or on the node' : ''
  return `out of memory${limitText(Memory ?? 0)}${doubt}`
}

function limitText(memoryBytes: number): string {
  return memoryBytes > 0
    ? ` (limit ${Math.round((memoryBytes / MIB) * 10) / 10} MiB)`
    : ' (the container has no memory limit)'
}
