// Reads the networks and aliases that a spec declares.
import {
  EndpointMode,
  type Service,
  type ServiceSpec,
  type TaskSpec,
} from '../../../proto/index.ts'

export function networksOf(spec: ServiceSpec | null | undefined): readonly string[] {
  return spec?.task?.networks.map(({ target }) => target) ?? []
}

export function aliasesOf(spec: ServiceSpec | null | undefined): readonly string[] {
  return spec?.task?.networks.flatMap(({ aliases }) => aliases) ?? []
}

export function isOn(task: TaskSpec | null | undefined, id: string): boolean {
  return task?.networks.some(({ target }) => target === id) ?? false
}

/** Returns the networks on which a change releases the service's virtual IP. */
export function releasedVirtualIps(before: Service, after: Service): readonly string[] {
  const virtual = (spec: ServiceSpec | null): readonly string[] =>
    spec?.endpoint?.mode === EndpointMode.DNSRR ? [] : networksOf(spec)
  const has = ({ endpoint }: Service, id: string): boolean =>
    endpoint?.virtualIps.some(({ networkId }) => networkId === id) ?? false
  return virtual(before.spec).filter(
    id => !virtual(after.spec).includes(id) || (has(before, id) && !has(after, id)),
  )
}
