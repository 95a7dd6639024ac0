// The names under which plans and diffs show the enum fields of a service spec.
import { isObject } from '../../runtime/json.ts'
import {
  CONDITIONS,
  ENDPOINT_MODES,
  FAILURE_ACTIONS,
  LOCALITIES,
  PHASE_CONDITIONS,
  STRATEGIES,
  UPDATE_ORDERS,
} from '../docker/swarm/enum-names.ts'
import { CLIENT_IPS, PROTOCOLS } from '../format/ports.ts'
import { MOUNT_TYPES } from '../kinds/enum-names.ts'
import { CATCH_UPS, OVERLAPS } from '../schedule/enum-names.ts'
import { PATH_MATCHES, TLS_MODES } from '../routes/enum-names.ts'

/** The names of each field's values in numeric order, by the field's path without list indexes. */
export const SPEC_ENUM_FIELDS: ReadonlyMap<string, readonly string[]> = new Map(
  Object.entries({
    'task.container.mounts.type': MOUNT_TYPES,
    'task.container.mounts.volumeLocality': LOCALITIES,
    'task.restart.condition': CONDITIONS,
    'task.placement.strategy': STRATEGIES,
    'update.failureAction': FAILURE_ACTIONS,
    'update.order': UPDATE_ORDERS,
    'rollback.failureAction': FAILURE_ACTIONS,
    'update.defaultOrder': UPDATE_ORDERS,
    'rollback.defaultOrder': UPDATE_ORDERS,
    'rollback.order': UPDATE_ORDERS,
    'endpoint.mode': ENDPOINT_MODES,
    'endpoint.ports.protocol': PROTOCOLS,
    'endpoint.ports.mode': ['ingress', 'host', 'local'],
    'endpoint.ports.clientIp': CLIENT_IPS,
    'rollout.dependsOn.condition': PHASE_CONDITIONS,
    'routes.match': PATH_MATCHES,
    'routes.tls': TLS_MODES,
    'schedule.overlap': OVERLAPS,
    'schedule.catchUp': CATCH_UPS,
  }),
)

/**
 * Replaces the enum numbers in a part of a service spec with their names.
 * @param path the location of `value` in the spec, such as `endpoint.ports[0]`
 */
export function withEnumNames(path: string, value: unknown): unknown {
  if (typeof value === 'number')
    return SPEC_ENUM_FIELDS.get(path.replace(/\[.*?\]/g, ''))?.[value] ?? value
  if (Array.isArray(value)) return value.map(item => withEnumNames(path, item))
  if (!isObject(value)) return value
  return Object.fromEntries(
    Object.entries(value).map(([key, item]) => [key, withEnumNames(`${path}.${key}`, item)]),
  )
}
