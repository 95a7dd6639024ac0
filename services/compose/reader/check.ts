// Runs the managers' spec validation on the client, so that a single run also reports the errors
// that the managers would return, with line numbers.
import { make } from '../../../proto/codec.ts'
import { type NetworkSpecInit, type ServiceSpecInit, v1 } from '../../../proto/index.ts'
import { StatusError, faultsOf } from '../../../runtime/errors.ts'
import { FIELDS, type FieldName } from '../../container/fields.ts'
import { withDefaults } from '../../spec/defaults.ts'
import { validateNetwork, validateService } from '../../spec/validate.ts'
import type { ComposeReader } from './reader.ts'

/** Maps spec fields to compose keys, for fields that have no compose key in the field table. */
const KEYS: Readonly<Record<string, string>> = {
  'task.container.args': 'command',
  'task.container.command': 'entrypoint',
  'task.container.env': 'environment',
  'task.container.dns': 'dns',
  'task.container.mounts': 'volumes',
  'task.container.securityOptions': 'security_opt',
  'task.container.deviceRequests': 'gpus',
  'task.container.pull': 'pull_policy',
  'task.logDriver': 'logging',
  'task.networks': 'networks',
  'endpoint.ports': 'ports',
}
/**
 * Compose keys whose list items appear in the same order in the compose file as in the resulting
 * spec.
 */
const IN_ORDER = /^(?:cap_add|cap_drop|devices|dns|dns_search|extra_hosts|group_add|security_opt)$/

/** Records the validation errors that the managers would return for a service. */
export function checkService(spec: ServiceSpecInit, service: ComposeReader): void {
  record(service, () => validateService(withDefaults(spec)))
}

/** Records the validation errors that the managers would return for a network. */
export function checkNetwork(spec: NetworkSpecInit, network: ComposeReader): void {
  record(network, () => validateNetwork(make(v1.NetworkSpec, spec)))
}

function record(reader: ComposeReader, check: () => void): void {
  try {
    check()
  } catch (error) {
    if (!(error instanceof StatusError)) throw error
    for (const { field, problem } of faultsOf(error)) placeOf(field, reader).reportError(problem)
  }
}

/**
 * Returns the compose value that a spec field was read from, or the whole object if that cannot be
 * determined.
 */
function placeOf(field: string, reader: ComposeReader): ComposeReader {
  const routes = field.startsWith('routes') ? reader.peek('x-skein')?.peek('routes') : undefined
  if (routes) return routes.asList()[Number(/\d+/.exec(field)?.[0])] ?? routes
  const [section = '', setting = ''] = field.split('.')
  const extension =
    /^(?:autoscale|priority)$/.test(section) && reader.peek('x-skein')?.peek(section)
  if (extension) return extension.peek(setting) ?? extension
  const [, name = '', container = ''] = /^(task\.container\.(\w+)|\w+(?:\.\w+)?)/.exec(field) ?? []
  const declared = Object.hasOwn(FIELDS, container) ? FIELDS[container as FieldName] : undefined
  const key = declared?.compose ?? KEYS[name] ?? (container || 'deploy')
  const value = reader.peek(key)
  if (value === undefined) return reader
  const index = /\[(\d+)\]/.exec(field)?.[1]
  const item = value.isList && IN_ORDER.test(key) ? value.items()[Number(index)] : undefined
  return item ?? value
}
