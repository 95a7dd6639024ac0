// Finds the Traefik middlewares that the labels of the cluster's workloads define.
import type { ServiceSpec, StandaloneContainerSpec } from '../../proto/index.ts'
import { addTo } from '../../runtime/collections.ts'
import {
  sectionOf,
  type TraefikOptions,
  type TraefikSection,
} from '../../services/routes/labels/sections.ts'
import { runsWithHostAccess } from '../state/host-access.ts'
import { ownerOf } from '../state/owner.ts'
import type { ReadTx } from '../state/store/types.ts'
import { trafficSpec } from '../../services/routes/working.ts'
import { trafficHandovers } from './handovers.ts'
import { pendingMoves } from './moves.ts'

export interface MiddlewareDefinition {
  readonly owner: string
  readonly options: TraefikOptions
}

type WorkloadSpec = ServiceSpec | StandaloneContainerSpec

/** Stored specs never change, so the labels of each are read once. */
const sections = new WeakMap<WorkloadSpec, TraefikSection>()

/** Returns the definitions by middleware name. Those of newer containers come first. */
export function middlewareDefinitions(
  tx: ReadTx,
  specOf: typeof trafficSpec = trafficSpec,
): ReadonlyMap<string, readonly MiddlewareDefinition[]> {
  const found = new Map<string, MiddlewareDefinition[]>()
  const add = (spec: WorkloadSpec | null, owner: () => string): void => {
    if (!spec) return
    const section = sections.getOrInsertComputed(spec, () =>
      sectionOf(labelsOf(spec), 'middlewares'),
    )
    for (const [name, options] of section) addTo(found, name, { owner: owner(), options })
  }
  const handovers = [...trafficHandovers(tx), ...pendingMoves(tx)]
  const successors = new Set(handovers.map(({ to }) => to.id))
  // A successor must not redefine the rules of a service with host access that is still serving.
  for (const { from } of handovers)
    if (from.retiring && runsWithHostAccess(tx, from))
      add(specOf(from), () => ownerOf(tx, 'service', from))
  for (const service of tx.list('service'))
    if (!service.retiring)
      add(specOf(service) ?? (successors.has(service.id) ? service.spec : null), () =>
        ownerOf(tx, 'service', service),
      )
  const containers = tx
    .list('container')
    .toSorted((a, b) => (b.meta?.createdAtMs ?? 0) - (a.meta?.createdAtMs ?? 0))
  for (const container of containers) add(container.spec, () => ownerOf(tx, 'container', container))
  return found
}

/** Returns a workload's container labels, overridden by its own labels. */
export function labelsOf({ task, annotations }: WorkloadSpec): Readonly<Record<string, string>> {
  return { ...task?.container?.labels, ...annotations?.labels }
}
