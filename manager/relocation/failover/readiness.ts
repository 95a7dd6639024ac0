// Predicts whether failover policies could be carried out, by planning each failover in a view of
// the cluster in which the volume's node is lost.
import { type Node, NodeState, Reachability, type Volume } from '../../../proto/index.ts'
import { nameOf, nodeName } from '../../../services/kinds/object-names.ts'
import { tolerance } from '../../../services/node/quorum.ts'
import { describeFailoverProblem } from '../../../services/backup/failover-state.ts'
import { homeNodeIds, isOutOfService } from '../../data/volumes/restore/state.ts'
import { volumesTogether } from '../../data/volumes/together.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { DestinationPlanner } from '../../scheduler/data-groups/destination.ts'
import { failoverDestination, planFailover } from './begin.ts'
import { backupGaps } from '../../data/volumes/backup/gaps.ts'

export interface FailoverReadiness {
  /** By volume ID: why the volume could not fail over, or ''. Omits volumes that are moving. */
  readonly problems: ReadonlyMap<string, string>
  /** The time at which a backup becomes too old, in Unix milliseconds, or Infinity. */
  readonly expiresMs: number
}

/**
 * Evaluates volumes that have a policy. The volumes of one node compete for the remaining capacity.
 * @param options.oneSuffices see tolerance()
 */
export function failoverReadiness(
  tx: ReadTx,
  volumes: readonly Volume[],
  { nowMs, oneSuffices }: { readonly nowMs: number; readonly oneSuffices: boolean },
): FailoverReadiness {
  const planner = new DestinationPlanner(tx, nowMs)
  const problems = new Map<string, string>()
  let expiresMs = Infinity
  for (const [homeId, own] of Map.groupBy(volumes, volume => homeNodeIds(volume)[0] ?? '')) {
    const common =
      homeId === '' ? 'the volume has no data yet' : quorumProblem(tx, homeId, oneSuffices)
    if (common !== '') for (const { id } of own) problems.set(id, common)
    assumingLost(planner, homeId, nowMs, lost => {
      const releases: (() => void)[] = []
      for (const volume of own) {
        if (problems.has(volume.id)) continue
        const plan = planFailover(lost, volume, { mode: 'dry-run', nowMs, planner })
        if (plan.do === 'block') problems.set(volume.id, plan.obstacle)
        if (plan.do !== 'restore') continue
        const group = plan.members.map(member => member.volume)
        releases.push(planner.reserve(group, homeId, plan.toNodeId))
        for (const { id, failover } of group) {
          problems.set(id, '')
          expiresMs = Math.min(expiresMs, nowMs - plan.lostMs + (failover?.maxAgeMs ?? 0) + 1)
        }
      }
      for (const release of releases) release()
    })
  }
  // A failover that succeeded would still start without this data.
  for (const volume of volumes.filter(({ id }) => problems.has(id))) {
    const gap = backupGaps(tx, volume).find(({ isUnprotected }) => isUnprotected)
    if (gap) problems.set(volume.id, `its backups do not contain ${gap.omitted}; ${gap.remedy}`)
  }
  return { problems, expiresMs }
}

/**
 * Returns a warning for each volume that would have nowhere to fail over to. Backups and leases are
 * not checked, because they follow the deploy or command that sets the policy.
 */
export function destinationWarnings(
  tx: ReadTx,
  volumes: readonly Volume[],
  nowMs: number,
): readonly string[] {
  const checked = volumes.filter(({ failover, move }) => failover && !move)
  if (checked.length === 0) return []
  const planner = new DestinationPlanner(tx, nowMs)
  return checked.flatMap(volume => {
    const homeId =
      homeNodeIds(volume)[0] ??
      planner.choose({ volumes: [volume], fromNodeId: '', obstacleOn: () => '' }).nodeId
    const request = { volumes: volumesTogether(tx, volume, homeId), fromNodeId: homeId }
    const problem =
      assumingLost(planner, homeId, nowMs, lost => failoverDestination(lost, planner, request))
        .problem ||
      // The store does not record its backend, so assume the one that needs the fewest managers.
      quorumProblem(tx, homeNodeIds(volume)[0] ?? '', true)
    return problem === '' ? [] : describeFailoverProblem(nameOf(volume), problem)
  })
}

/** The managers carry out the failover, so they must keep their quorum without the node. */
export function quorumProblem(tx: ReadTx, homeId: string, oneSuffices: boolean): string {
  const home = tx.get('node', homeId)
  if (!home?.manager) return ''
  const voters = tx.list('node').filter(({ manager }) => manager && !manager.learner)
  const left = voters.filter(
    ({ id, manager }) => id !== homeId && manager?.reachability === Reachability.REACHABLE,
  )
  if (tolerance(voters.length, left.length, oneSuffices).spare >= 0) return ''
  return `the managers would have no quorum without ${nodeName(home)}`
}

/** Calls `plan` while the planner and the given transaction show the node as down and fenced. */
export function assumingLost<T>(
  { tx, view }: DestinationPlanner,
  nodeId: string,
  lostAtMs: number,
  plan: (lost: ReadTx) => T,
): T {
  const node = tx.get('node', nodeId)
  if (!node?.status) return plan(tx)
  const sinceMs = isOutOfService(node) ? node.status.sinceMs : lostAtMs
  const lost = { ...node, status: { ...node.status, state: NodeState.DOWN, fenced: true, sinceMs } }
  view.apply({ kind: 'node', before: node, after: lost })
  const result = plan(withNode(tx, lost))
  view.apply({ kind: 'node', before: lost, after: node })
  return result
}

function withNode(tx: ReadTx, node: Node): ReadTx {
  const stored: unknown = tx.get('node', node.id)
  const swap = <T>(object: T): T => (object === stored ? { ...object, ...node } : object)
  return {
    version: tx.version,
    get: (kind, id) => swap(tx.get(kind, id)),
    list: kind => (kind === 'node' ? tx.list(kind).map(swap) : tx.list(kind)),
    byName: (kind, name) => tx.byName(kind, name).map(swap),
    resolve: (kind, reference) => swap(tx.resolve(kind, reference)),
    tasksOfService: id => tx.tasksOfService(id),
    tasksOnNode: id => tx.tasksOnNode(id),
    tasksOfSlot: (id, slot) => tx.tasksOfSlot(id, slot),
    cluster: () => tx.cluster(),
  }
}
