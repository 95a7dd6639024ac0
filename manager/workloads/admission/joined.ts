import type { ContainerSpec, ServiceSpec } from '../../../proto/index.ts'
import { objectError } from '../../../runtime/errors.ts'
import { pluralize } from '../../../services/format/counted.ts'
import { joinedService, joiningMode, serviceOfMode } from '../../../services/service/joined.ts'
import { specName } from '../../../services/kinds/object-names.ts'
import { isGlobal, isJob, desiredReplicas } from '../../../services/service/service.ts'
import type { ReadTx } from '../../state/store/types.ts'

/**
 * Rewrites references to services whose namespaces the container joins, so that they use the exact
 * stored name. Service names are case-insensitive, but containers are looked up by exact name.
 */
export function withExactNames(tx: ReadTx, container: ContainerSpec): ContainerSpec {
  if (joinedService(container) === undefined) return container
  const exact = (mode: string): string => {
    const name = serviceOfMode(mode)
    const found = name === undefined ? undefined : tx.byName('service', name)[0]
    return found?.spec?.annotations ? joiningMode(found.spec.annotations.name) : mode
  }
  const { networkMode, pidMode, ipcMode } = container
  return {
    ...container,
    networkMode: exact(networkMode),
    pidMode: exact(pidMode),
    ipcMode: exact(ipcMode),
  }
}

/**
 * Rejects a service whose containers could never join the namespaces of the target service's
 * containers. For a stack, call this after all of its services have been written.
 * @throws StatusError NotFound, InvalidArgument
 */
export function checkJoined(tx: ReadTx, spec: ServiceSpec): void {
  if (spec.autoscale) requireNotJoined(tx, specName(spec))
  const container = spec.task?.container
  const name = joinedService(container)
  if (name === undefined) return
  const own = specName(spec)
  const reject = (problem: string): never => {
    throw objectError('InvalidArgument', `service ${own}`, problem)
  }
  const other = tx.byName('service', name)[0]?.spec
  if (!other)
    throw objectError(
      'NotFound',
      `service ${own}`,
      `cannot join service ${name} because that service does not exist`,
    )
  if (isInCycle(tx, own, name))
    reject(
      `cannot join service ${name} because that service joins this one, which would create a cycle`,
    )
  if (isJob(spec) || isJob(other))
    reject(
      `cannot join service ${name}: jobs cannot share namespaces because their containers run sequentially`,
    )
  if (isGlobal(spec) !== isGlobal(other))
    reject(
      `cannot join service ${name}: both services must have the same mode (global or replicated)`,
    )
  if (other.autoscale) reject(`cannot join service ${name}, which is autoscaled`)
  const [replicas = 1, others = 1] = [desiredReplicas(spec), desiredReplicas(other)]
  if (others > 0 && replicas > others)
    reject(
      `cannot run ${pluralize(replicas, 'replica')} because service ${name}, which it joins, has only ${others}`,
    )
  const ipcMode = other.task?.container?.ipcMode ?? ''
  const isShared = ['shareable', 'host'].includes(ipcMode) || serviceOfMode(ipcMode) !== undefined
  if (serviceOfMode(container?.ipcMode ?? '') !== undefined && !isShared)
    reject(
      `cannot join the IPC namespace of service ${name}; set that service's IPC mode to "shareable"`,
    )
}

function requireNotJoined(tx: ReadTx, name: string): void {
  if (
    !tx
      .list('service')
      .some(({ spec, oneOff }) => !oneOff && joinedService(spec?.task?.container) === name)
  )
    return
  throw objectError(
    'InvalidArgument',
    `service ${name}`,
    'autoscale: cannot be used while another service joins the namespaces of this one',
  )
}

function isInCycle(tx: ReadTx, own: string, first: string): boolean {
  const seen = new Set<string>()
  for (let name: string | undefined = first; name !== undefined && !seen.has(name);) {
    if (name === own) return true
    seen.add(name)
    name = joinedService(tx.byName('service', name)[0]?.spec?.task?.container)
  }
  return false
}
