import { type ContainerLabels, matchesSwarmLabels, shownLabels } from './containers/labels.ts'
import type { DockerFilters } from './filters.ts'

interface EngineEvent {
  readonly Type?: string
  readonly Actor?: { readonly Attributes?: ContainerLabels | null }
}

/**
 * Matches the `timeNano` field, which is copied as a string because JSON.parse would round a
 * nanosecond timestamp.
 */
const TIME_NANO = /"timeNano":\d+/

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
