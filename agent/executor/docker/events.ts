import type { Readable } from 'node:stream'
import { Backoff } from '../../../runtime/backoff.ts'
import { sleep } from '../../../runtime/clock.ts'
import { messageOf } from '../../../runtime/errors.ts'
import type { LoopContext } from '../../../runtime/loop.ts'
import type { AgentMetrics } from '../../metrics.ts'
import { DEFAULT_BRIDGE } from '../../network/containers/default-bridge.ts'
import type { ExitWitness } from './exit-witness.ts'
import { readJsonLines } from './json-lines.ts'
import type { ChangeListener } from '../types.ts'
import { TASK_ID } from './labels.ts'
import type { NetworkStamp } from './network-stamp.ts'

/**
 * Event actions that the agent itself triggers when it runs a task. All other actions have an
 * external cause.
 */
const AGENT_ACTIONS: ReadonlySet<string> = new Set(['create', 'start'])

/**
 * Event actions that occur whenever a container joins or leaves a network. They do not change the
 * network itself.
 */
const ATTACHMENT_ACTIONS: ReadonlySet<string> = new Set(['connect', 'disconnect'])

/** Allows for rounding when an event's time is compared with the stream's age. */
const CLOCK_SLACK_MS = 100

interface EngineEvent {
  readonly Type?: string
  readonly Action?: string
  /**
   * Nanoseconds since the epoch. As a JavaScript number, the value is accurate to a fraction of a
   * millisecond.
   */
  readonly timeNano?: number
  readonly Actor?: { readonly ID?: string; readonly Attributes?: Readonly<Record<string, string>> }
}

export interface EventsDeps extends LoopContext {
  /** Opens the engine's event stream. */
  open(signal: AbortSignal): Promise<Readable>
  readonly metrics: AgentMetrics
  readonly stamp: NetworkStamp
  readonly witness: ExitWitness
}

export interface EventListeners {
  /**
   * Called with the ID of a task whose container changed. Called with undefined each time the
   * stream opens, because events may have been missed.
   */
  readonly onChange: ChangeListener
  /** Called with the ID of a task in which the kernel OOM-killed a process. */
  readonly onOutOfMemory: (taskId: string) => void
  /** Called when a network was created, changed or removed, with its ID if it was just created. */
  readonly onNetwork: (createdId: string | undefined) => void
  /** Called when a container joined or left the default bridge. Such an event has no task ID. */
  readonly onDefaultBridge?: ((containerId: string) => void) | undefined
}

/** Follows the engine's events until `signal` aborts. Reopens the stream whenever it breaks. */
export async function followEvents(
  deps: EventsDeps,
  { onChange, onOutOfMemory, onNetwork, onDefaultBridge }: EventListeners,
  signal: AbortSignal,
): Promise<void> {
  const { clock, log, metrics, stamp, witness } = deps
  const backoff = new Backoff(deps.random, { firstMs: 200, maxMs: 2_000 })
  let down = false
  while (!signal.aborted) {
    try {
      const openedMs = clock.monotonic()
      const stream = await deps.open(signal)
      witness.connected()
      metrics.engineUp(true)
      stamp.streamChanged(true)
      backoff.reset()
      if (down) log.info('reconnected to Docker Engine')
      down = false
      onChange(undefined)
      for await (const event of readJsonLines<EngineEvent>(stream)) {
        const action = event.Action?.split(':')[0] ?? ''
        // The stream begins with earlier events, which may have been counted already.
        const atMs = msOf(event.timeNano)
        const openedAtMs = clock.now() - (clock.monotonic() - openedMs)
        const isNew = atMs === undefined || atMs >= openedAtMs - CLOCK_SLACK_MS
        if (event.Type === 'network' && !ATTACHMENT_ACTIONS.has(action)) {
          stamp.networkChanged()
          onNetwork(isNew && action === 'create' ? event.Actor?.ID : undefined)
        }
        const { [TASK_ID]: taskId, name, container } = event.Actor?.Attributes ?? {}
        if (event.Type === 'network' && name === DEFAULT_BRIDGE && container)
          onDefaultBridge?.(container)
        if (!taskId) continue
        witness.observed(taskId, action)
        if (isNew) {
          metrics.engineEvent(action)
          if (action === 'oom') onOutOfMemory(taskId)
        }
        onChange(taskId, AGENT_ACTIONS.has(action) ? atMs : undefined)
      }
    } catch (error) {
      if (signal.aborted) return
      metrics.engineUp(false)
      // Log once per outage, not once per attempt.
      if (!down) log.warn('failed to read Docker Engine events', { error: messageOf(error) })
      down = true
    } finally {
      stamp.streamChanged(false)
    }
    metrics.eventStreamRestarted()
    await sleep(clock, backoff.nextMs(), signal).catch(() => undefined)
  }
}

function msOf(timeNano: number | undefined): number | undefined {
  return timeNano === undefined ? undefined : timeNano / 1e6
}
