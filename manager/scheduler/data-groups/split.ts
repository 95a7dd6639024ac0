// Detects tasks whose data is split across several nodes, and suggests volume moves that
// consolidate it.
import { FixKind, type FixStep, type Task } from '../../../proto/index.ts'
import { mountedVolumes } from '../../../services/data/selections.ts'
import { fixCommand, fixStep } from '../../../services/status/fix-steps.ts'
import type { ClusterView } from '../cluster-view.ts'
import type { SchedulerNodeInfo } from '../node-info.ts'
import { hardFilters } from './group.ts'
import { passesAll } from '../filters/filter.ts'

export interface PlacedVolume {
  readonly name: string
  readonly nodeId: string
}

export interface SplitData {
  readonly volumes: readonly PlacedVolume[]
  /** The nodes that the volumes can be moved to, sorted by the number of volume moves required. */
  readonly targets: readonly SchedulerNodeInfo[]
}

/**
 * Describes how the task's data is split across nodes. Returns undefined if all of the data is on
 * one node, or if a volume is being moved or has data on more than one node.
 */
export function splitData(task: Task, view: ClusterView): SplitData | undefined {
  if (task.nodeId !== '') return undefined
  const volumes: PlacedVolume[] = []
  for (const mounted of mountedVolumes(task)) {
    const [nodeId, other] = view.volumes.home(task, mounted).nodeIds
    if (other !== undefined || view.volumes.volume(mounted.name)?.move) return undefined
    if (nodeId !== undefined && mounted.isRequired) volumes.push({ name: mounted.name, nodeId })
  }
  const [first] = volumes
  const home = view.nodes.get(first?.nodeId ?? '')
  if (!home) return undefined
  const paths = hardFilters(task, view).find(({ name }) => name === 'host-path')
  const all = [...view.nodes.values()]
  const isApartFromPaths =
    paths?.check(home) !== undefined && all.some(info => paths?.check(info) === undefined)
  if (!isApartFromPaths && volumes.every(({ nodeId }) => nodeId === home.node.id)) return undefined
  let targets = all.filter(info => info.isReady && allowsBesidesVolumes(task, view)(info))
  for (const { name, nodeId } of volumes)
    for (const { model } of view.links.mounting(name)) {
      const allows = allowsBesidesVolumes(model, view)
      targets = targets.filter(info => info.node.id === nodeId || allows(info))
    }
  const movesTo = ({ node }: SchedulerNodeInfo): number =>
    volumes.filter(({ nodeId }) => nodeId !== node.id).length
  targets.sort((a, b) => movesTo(a) - movesTo(b) || (a.hostname < b.hostname ? -1 : 1))
  return { volumes, targets }
}

/** Returns one move per source node, because a service's volumes are moved together. */
export function moveSteps({ volumes, targets }: SplitData, view: ClusterView): readonly FixStep[] {
  const [target] = targets
  if (!target) return []
  const to = { nodeId: target.node.id, nodeName: view.referenceTo(target.node.id) }
  const leaving = volumes.filter(({ nodeId }) => nodeId !== target.node.id)
  return leaving
    .filter(({ nodeId }, at) => leaving.findIndex(other => other.nodeId === nodeId) === at)
    .map(({ name }) => fixStep(FixKind.FIX_MOVE_VOLUME, { ...to, volume: name }))
}

/** Describes where the volumes are stored and how to move them to one node. */
export function describeSplit(split: SplitData, view: ClusterView): string {
  const locations = split.volumes.map(
    ({ name, nodeId }) => `${name} on ${view.nodes.get(nodeId)?.hostname ?? nodeId}`,
  )
  const moves = moveSteps(split, view)
  const remedy =
    moves.length > 0
      ? `to move the data to one node, run: ${fixCommand(moves)}`
      : 'no available node satisfies the constraints and host paths of all services that mount these volumes; change the constraints or paths, then move the volumes to one node'
  return `the task's data is split across nodes (volume ${locations.join(', ')}); ${remedy}`
}

export function allowsBesidesVolumes(
  task: Task,
  view: ClusterView,
): (info: SchedulerNodeInfo) => boolean {
  const filters = hardFilters(task, view).filter(({ name }) => name !== 'volume')
  return info => passesAll(filters, info)
}
