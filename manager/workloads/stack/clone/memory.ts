// Predicts whether the nodes have the memory for a copy, which is assumed to need as much as its
// source reserves or uses.
import type { ServiceSpec, Task } from '../../../../proto/index.ts'
import { claimsOfSpec } from '../../../../services/data/claims.ts'
import { humanSize } from '../../../../services/format/size.ts'
import { nodeName, specName } from '../../../../services/kinds/object-names.ts'
import { isEngineUp } from '../../../../services/node/node.ts'
import { demandOf } from '../../../../services/resource/demand.ts'
import { desiredReplicas, isGlobal, isJob } from '../../../../services/service/service.ts'
import { holdsResources, isDesired } from '../../../../services/task/task.ts'
import { Estimates } from '../../../scheduler/estimates.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import type { ClonedData } from '../seal/data.ts'
import type { LocatedData } from './data.ts'

export interface CloneWorkload {
  /** The copy's services. */
  readonly specs: readonly ServiceSpec[]
  readonly mapping: readonly ClonedData[]
  readonly data: readonly LocatedData[]
}

/** One task of the copy. It has a node if its data or its mode decides where it runs. */
interface Replica {
  readonly bytes: number
  readonly nodeId: string | undefined
}

/** Describes each node on which the copy's tasks would not fit. */
export function memoryShortages(tx: ReadTx, workload: CloneWorkload): readonly string[] {
  const reports = tx.loads?.snapshot()
  const estimates = reports && new Estimates(reports)
  const usageOf = (task: Task): number => estimates?.sampleOf(task)?.memory ?? 0
  const nodes = tx
    .list('node')
    .filter(node => isEngineUp(node) && node.description?.resources?.memoryBytes)
    .map(node => {
      const used = tx
        .tasksOnNode(node.id)
        .filter(holdsResources)
        .reduce((sum, task) => sum + Math.max(demandOf(task.spec).memoryBytes, usageOf(task)), 0)
      const total = node.description?.resources?.memoryBytes ?? 0
      const free = Math.max(0, total - used - (estimates?.outside(node.id).memory ?? 0))
      return { node, free, needed: 0 }
    })
  const replicas = workload.specs
    .filter(spec => !isJob(spec))
    .flatMap(spec => replicasOf(tx, spec, workload, usageOf))
    .toSorted((a, b) => Number(!a.nodeId) - Number(!b.nodeId) || b.bytes - a.bytes)
  for (const { bytes, nodeId } of replicas) {
    const candidates = nodes.filter(({ node }) => node.id === (nodeId ?? node.id))
    const roomiest = candidates.reduce(
      (best, each) => (best && best.free - best.needed >= each.free - each.needed ? best : each),
      candidates[0],
    )
    if (roomiest) roomiest.needed += bytes
  }
  return nodes
    .filter(({ free, needed }) => needed > free)
    .map(
      ({ node, free, needed }) =>
        `the copy needs ${humanSize(needed)} of memory on ${nodeName(node)}, but only ${humanSize(free)} is free`,
    )
}

function replicasOf(
  tx: ReadTx,
  spec: ServiceSpec,
  { mapping, data }: CloneWorkload,
  usageOf: (task: Task) => number,
): readonly Replica[] {
  const name = specName(spec)
  const [original] = mapping
    .flatMap(each => (each.kind === 'anonymous' && each.copyService === name ? each.service : []))
    .flatMap(service => tx.byName('service', service))
  const originals = tx
    .tasksOfService(original?.id ?? '')
    .filter(task => isDesired(task) && holdsResources(task))
  // The copy's own spec reserves nothing.
  const bytes = Math.max(
    demandOf(original?.spec?.task ?? null).memoryBytes,
    ...originals.map(usageOf),
  )
  if (bytes === 0) return []
  if (isGlobal(spec)) return originals.map(({ nodeId }) => ({ bytes, nodeId }))
  const mounted = new Set(claimsOfSpec(spec.task).map(claim => claim.name))
  const own = data.filter(each => each.service === name || mounted.has(each.volume))
  const homes = [...new Set(own.map(({ origin }) => origin.nodeId))]
  return Array.from({ length: desiredReplicas(spec) ?? 0 }, (_, index) => ({
    bytes,
    nodeId: homes[index % homes.length],
  }))
}
