import { type ContainerLabels, matchesSwarmLabels, shownLabels } from './containers/labels.ts'
import type { Filters } from './filters.ts'

interface EngineEvent {
  readonly Type?: string
  readonly Actor?: { readonly Attributes?: ContainerLabels | null }
}

/** JSON.parse rounds nanoseconds since 1970, so this member is copied as text. */
const TIME_NANO = /"timeNano":\d+/

/**
 * Adds the node's name to an engine's event, and converts a container's labels as lists do.
 * @returns undefined when a filter on Swarm's labels excludes the event
 */
export function shownEvent(line: string, hostname: string, filters: Filters): string | undefined {
  const event = JSON.parse(line) as EngineEvent
  const given = event.Actor?.Attributes ?? {}
  const attributes = event.Type === 'container' ? shownLabels(given) : given
  if (!matchesSwarmLabels(filters, attributes)) return undefined
  const Actor = { ...event.Actor, Attributes: { 'node.name': hostname, ...attributes } }
  const exact = TIME_NANO.exec(line)?.[0]
  return JSON.stringify({ ...event, Actor }).replace(TIME_NANO, rounded => exact ?? rounded)
}
