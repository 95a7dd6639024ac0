// Groups events under the event that caused them: a deploy with the tasks it created, a node
// failure with the rescheduled tasks, or the repeated failures of a task.
import type { Event } from '../../proto/index.ts'
import { addTo } from '../../runtime/collections.ts'
import { actionText } from '../../services/events/event.ts'
import { count } from './text.ts'

export interface EventGroup {
  /** The event that represents the group: the initial cause, or the latest of repeated failures. */
  readonly event: Event
  /** The other events in the group, newest first. */
  readonly rest: readonly Event[]
}

interface Open {
  event: Event
  readonly all: Event[]
}

const FAILED: ReadonlySet<string> = new Set(['failed', 'rejected', 'orphaned'])
/** Actions that are routine steps in a task's lifecycle. Any other action starts a new group. */
const STEPS: ReadonlySet<string> = new Set([
  'assign',
  'complete',
  'create',
  'move',
  'running',
  'shutdown',
  'stay',
  'stop',
  'withdraw',
])
const SERVICE_STEPS: ReadonlySet<string> = new Set([
  'rollback-complete',
  'update-begin',
  'update-complete',
  'update-resume',
])

/**
 * Groups related events.
 * @param events oldest first
 * @returns the groups, newest first
 */
export function groupsOf(events: readonly Event[]): readonly EventGroup[] {
  const groups: Open[] = []
  const byVersion = new Map<number, { readonly event: Event; readonly group: Open }[]>()
  const byObject = new Map<string, Open>()
  for (const event of events) {
    const group = groupFor(event, byVersion, byObject) ?? { event, all: [] }
    if (group.all.length === 0) groups.push(group)
    else if (isFailure(event)) {
      group.event = event
      groups.push(...groups.splice(groups.indexOf(group), 1))
    }
    group.all.push(event)
    byObject.set(event.objectId, group)
    addTo(byVersion, event.version, { event, group })
  }
  return groups
    .map(({ event, all }) => ({ event, rest: all.filter(each => each !== event).toReversed() }))
    .toReversed()
}

/**
 * A task event that has no known cause is attributed to a service change if it occurs within this
 * time window of the change.
 */
const ATTRIBUTION_WINDOW_MS = 60_000

const isFailure = ({ kind, action }: Event): boolean => kind === 'task' && FAILED.has(action)

function groupFor(
  event: Event,
  byVersion: ReadonlyMap<number, readonly { readonly event: Event; readonly group: Open }[]>,
  byObject: ReadonlyMap<string, Open>,
): Open | undefined {
  const own = byObject.get(event.objectId)
  // A failure is grouped with earlier failures if the task was itself a replacement for a failed
  // task.
  if (isFailure(event)) return own && isFailure(own.event) ? own : undefined
  if (event.kind === 'service') return SERVICE_STEPS.has(event.action) ? own : undefined
  if (event.kind !== 'task' || !STEPS.has(event.action)) return undefined
  const causes = event.causeVersion === 0 ? [] : (byVersion.get(event.causeVersion) ?? [])
  const cause = causes.find(each => each.event.serviceId === event.serviceId) ?? causes[0]
  if (cause ?? own) return cause?.group ?? own
  const service = byObject.get(event.serviceId)
  return service && event.atMs - service.event.atMs < ATTRIBUTION_WINDOW_MS ? service : undefined
}

/**
 * Returns the suffix for a group's first line: the outcome of a deploy, or the number of earlier
 * task failures.
 */
export function outcomeSuffix({ kind, action }: Event, rest: readonly Event[]): string {
  if (kind === 'task') {
    const failures = rest.filter(each => each.kind === kind && each.action === action).length
    return failures > 0 && action !== 'create'
      ? `, after ${count(failures, 'earlier failure')}`
      : ''
  }
  const end = rest.find(each => each.kind === kind && each.action.endsWith('-complete'))
  return end && kind === 'service' ? `, ${actionText(end.action)}` : ''
}

/** Whether the event reports that something went wrong. */
export function isBadNews({ action }: Pick<Event, 'action'>): boolean {
  return FAILED.has(action) || /^(down|suspect)$|-(failed|blocked|late|missing)$/.test(action)
}
