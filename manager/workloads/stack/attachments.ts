// Reads the networks and aliases that a spec declares.
import { EndpointMode, type ServiceSpec, type TaskSpec } from '../../../proto/index.ts'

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
export function releasedVirtualIps(
  before: ServiceSpec | null,
  after: ServiceSpec | null,
): readonly string[] {
  const virtual = (spec: ServiceSpec | null): readonly string[] =>
    spec?.endpoint?.mode === EndpointMode.DNSRR ? [] : networksOf(spec)
  return virtual(before).filter(id => !virtual(after).includes(id))
}
