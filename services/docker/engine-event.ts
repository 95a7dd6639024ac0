import { type ContainerLabels, matchesSwarmLabels, shownLabels } from './containers/labels.ts'
import type { DockerFilters } from './filters.ts'
import { HIDDEN } from '../permissions/field.ts'
import { LABEL_VALUES } from '../permissions/hidden-values.ts'

interface EngineEvent {
  readonly Type?: string
  readonly Action?: string
  /** The action, for API versions before 1.22. */
  readonly status?: string
  readonly Actor?: { readonly Attributes?: ContainerLabels | null }
}

/**
 * Matches the `timeNano` field, which is copied as a string because JSON.parse would round a
 * nanosecond timestamp.
 */
const TIME_NANO = /"timeNano":\d+/

/** The attributes that the engine or Skein sets. All others are labels. */
const ENGINE_ATTRIBUTES: ReadonlySet<string> = new Set([
  ...'name oldName image imageID imageRef exitCode signal execID execDuration height width'.split(
    ' ',
  ),
  ...'container type driver destination propagation read/write reclaimed node.name'.split(' '),
])

/**
 * Adds the node name to an engine event, and translates its container labels in the same way as for
 * container listings.
 * @returns undefined if a filter on Swarm labels excludes the event
 */
export function translateEngineEvent(
  line: string,
  hostname: string,
  filters: DockerFilters,
): string | undefined {
  const event = JSON.parse(line) as EngineEvent
  const given = event.Actor?.Attributes ?? {}
  const attributes = event.Type === 'container' ? shownLabels(given) : given
  if (!matchesSwarmLabels(filters, attributes)) return undefined
  return withEventAttributes(line, event, { 'node.name': hostname, ...attributes })
}

/** Hides the labels in an engine event, and the command of an exec, which may be a health check. */
export function withoutHiddenValues(line: string, event: EngineEvent): string {
  const given = event.Actor?.Attributes ?? {}
  const own = Object.entries(given).filter(([key]) => ENGINE_ATTRIBUTES.has(key))
  const actions = (['Action', 'status'] as const).map(key => [
    key,
    event[key]?.replace(/^(exec_\w+: ).*/s, `$1${HIDDEN}`),
  ])
  const attributes = { ...LABEL_VALUES.hide(given), ...Object.fromEntries(own) }
  return withEventAttributes(line, { ...event, ...Object.fromEntries(actions) }, attributes)
}

/** Serializes the event that was parsed from `line`, with other attributes. */
export function withEventAttributes(
  line: string,
  event: EngineEvent,
  attributes: ContainerLabels,
): string {
  const Actor = { ...event.Actor, Attributes: attributes }
  const exact = TIME_NANO.exec(line)?.[0]
  return JSON.stringify({ ...event, Actor }).replace(TIME_NANO, rounded => exact ?? rounded)
}
