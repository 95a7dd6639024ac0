import type { Event } from '../../proto/index.ts'
import type { DockerFilters } from './filters.ts'
import { type Json, omitEmpty } from './json.ts'

/**
 * Object kinds for which Docker emits events. Events for Skein's other kinds (task, stack, volume,
 * cluster) are sent only to clients that filter by that type.
 */
const KINDS: readonly string[] = ['service', 'node', 'network', 'secret', 'config']

export const EVENT_FILTERS = [
  'config',
  'daemon',
  'event',
  'image',
  'container',
  'id',
  'label',
  'network',
  'node',
  'plugin',
  'scope',
  'secret',
  'service',
  'type',
  'volume',
] as const

/** Converts an event to the Docker API format. The event's cause is included in the attributes. */
export function eventObject(event: Event): Json {
  const seconds = Math.floor(event.atMs / 1_000)
  return {
    Type: event.kind,
    Action: dockerAction(event),
    Actor: {
      ID: event.objectId,
      Attributes: {
        name: event.name,
        ...(event.askedDriver && { type: event.askedDriver }),
        ...changeOf(event),
        ...(omitEmpty({
          message: event.message,
          cause: event.cause,
          ...(event.kind === 'task' ? { service: event.serviceName, node: event.nodeName } : {}),
        }) as Record<string, string>),
      },
    },
    scope: scopeOf(event),
    time: seconds,
    // This value is imprecise, because a timestamp in nanoseconds exceeds 2^53.
    timeNano: event.atMs * 1_000_000,
  }
}

/** A network that the user created as a bridge is reported with local scope, as in Docker. */
function scopeOf({ askedDriver }: Event): 'local' | 'swarm' {
  return askedDriver ? 'local' : 'swarm'
}

/**
 * Maps an action to Docker's create, update or remove (`destroy` for a local network). Any other
 * action on an object kind that Docker supports is reported as an update.
 */
function dockerAction({ kind, action, askedDriver }: Event): string {
  if (action === 'remove' && askedDriver) return 'destroy'
  return KINDS.includes(kind) && action !== 'create' && action !== 'remove' ? 'update' : action
}

/**
 * Returns the changed attributes under Docker's names, such as `replicas.new`, `availability.old`
 * and `updatestate.new`.
 */
function changeOf(event: Event): Readonly<Record<string, string>> {
  const { kind, action } = event
  const { from = '', to = '' } = event.fields ?? {}
  const pair = (name: string): Readonly<Record<string, string>> =>
    from === '' ? {} : { [`${name}.old`]: from, [`${name}.new`]: to }
  if (kind === 'service' && (action === 'update' || action === 'autoscale')) return pair('replicas')
  if (kind === 'service' && UPDATE_STATES[action] !== undefined)
    return { 'updatestate.new': UPDATE_STATES[action] }
  if (kind !== 'node') return {}
  if (action === 'availability') return pair('availability')
  if (action === 'promote') return { 'role.old': 'worker', 'role.new': 'manager' }
  if (action === 'demote') return { 'role.old': 'manager', 'role.new': 'worker' }
  if (action === 'lead') return { 'leader.old': 'false', 'leader.new': 'true' }
  if (action === 'disk-pressure') return { 'diskpressure.old': 'false', 'diskpressure.new': 'true' }
  if (action === 'disk-recovered')
    return { 'diskpressure.old': 'true', 'diskpressure.new': 'false' }
  if (action === 'clone') return { 'clone.new': 'true' }
  if (action === 'unstable') return { 'unstable.old': 'false', 'unstable.new': 'true' }
  if (action === 'stable') return { 'unstable.old': 'true', 'unstable.new': 'false' }
  return action === 'create' || action === 'remove' ? {} : { 'state.new': action }
}

const UPDATE_STATES: Readonly<Record<string, string>> = {
  'update-begin': 'updating',
  'update-resume': 'updating',
  'update-pause': 'paused',
  'update-complete': 'completed',
  'rollback-begin': 'rollback_started',
  'rollback-pause': 'rollback_paused',
  'rollback-complete': 'rollback_completed',
}

/** Whether an event matches a client's filters. */
export function matchesEventFilters(event: Event, filters: DockerFilters): boolean {
  const ofObject = (kind: string): boolean =>
    !filters.has(kind) ||
    (event.kind === kind &&
      (filters.exact(kind, event.name) || filters.prefix(kind, event.objectId)))
  return (
    // Container events come directly from the engines.
    event.kind !== 'container' &&
    (filters.has('type') ? filters.exact('type', event.kind) : KINDS.includes(event.kind)) &&
    filters.exact('event', dockerAction(event), event.action) &&
    filters.exact('scope', scopeOf(event)) &&
    filters.prefix('id', event.objectId) &&
    !filters.has('label') &&
    ['service', 'node', 'network', 'secret', 'config'].every(ofObject) &&
    ['container', 'daemon', 'image', 'plugin', 'volume'].every(ofObject)
  )
}
