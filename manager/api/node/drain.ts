import { make } from '../../../proto/codec.ts'
import {
  type DrainNodeRequest,
  type DrainNodeResponse,
  type Node,
  type PlanDrainRequest,
  type PlanDrainResponse,
  type VolumeMove,
  v1,
} from '../../../proto/index.ts'
import { newId } from '../../../runtime/random.ts'
import { nodeName } from '../../../services/kinds/object-names.ts'
import { ALL_STACKS } from '../../../services/permissions/permissions.ts'
import { abortOperation } from '../../data/operation/volume-record.ts'
import { beginMove } from '../../data/volumes/move/request.ts'
import { movingWith } from '../../data/volumes/together.ts'
import { type OutsideUsers, outsideUsers } from '../../data/volumes/outside-users.ts'
import { ownerOf } from '../../state/owner.ts'
import type { ReadTx, Tx } from '../../state/store/types.ts'
import type { DrainAccess } from '../../workloads/drain/dry-run.ts'
import { type DrainPlan, planNodeDrain } from '../../workloads/drain/plan.ts'
import { permissionObstacle, isMovingElsewhere } from '../../workloads/drain/volumes.ts'
import type { ControlDeps } from '../deps.ts'
import { checkedPlanToken, digestOf, type PlanFacts } from '../../../services/stack/plan-token.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { spaceProblems } from '../volume/space.ts'

/** How long a plan waits for the sizes of the volumes. */
const MEASURE_MS = 10_000

/** Reports what draining a node would do, without changing anything. */
export async function planDrain(
  deps: ControlDeps,
  request: PlanDrainRequest,
): Promise<PlanDrainResponse> {
  const outside = await outsideUsersFor(deps, request)
  const { plan, moving } = deps.store.view(tx => {
    const node = tx.resolve('node', request.id)
    const { response } = planFor(deps, tx, node, request, outside)
    const plan = { ...response, planToken: digestOf(drainFacts(node, response)) }
    const moving = plan.volumes.flatMap(({ volumeId, toNodeId }) => {
      const volume = tx.get('volume', volumeId)
      // A move that is under way has been checked, and has taken some of its space.
      if (!volume || toNodeId === '' || volume.move?.fromNodeId === node.id) return []
      return { ...volume, move: make(v1.VolumeMove, { fromNodeId: node.id, toNodeId }) }
    })
    return { plan, moving }
  })
  const problems = await spaceProblems(deps, moving, MEASURE_MS)
  return { ...plan, warnings: [...plan.warnings, ...problems.map(({ text }) => text)] }
}

/**
 * Drains a node. If volumes must move first, this starts their moves and records the drain on the
 * node, and the leader completes it (see drainFinisher).
 */
export async function drainNode(
  deps: ControlDeps,
  request: DrainNodeRequest,
): Promise<DrainNodeResponse> {
  const id = newId(deps.random)
  const outside = request.cancel ? undefined : await outsideUsersFor(deps, request)
  return deps.store.update(tx => {
    const node = tx.resolve('node', request.id)
    const startedAtMs = deps.clock.now()
    if (request.cancel) {
      cancelDrain(deps, tx, node)
      return { plan: null }
    }
    const { response: plan, groups, drainedNode } = planFor(deps, tx, node, request, outside)
    checkedPlanToken(request, `node ${nodeName(node)}`, drainFacts(node, plan))
    beginMoves(tx, groups, { id, fromNodeId: node.id, startedAtMs })
    const volumeIds = groups.flatMap(({ volumes }) => volumes.map(volume => volume.id))
    const queuedIds = groups
      .filter(
        ({ toNodeId, volumes }) =>
          toNodeId !== '' && volumes.some(each => isMovingElsewhere(each, node.id)),
      )
      .flatMap(({ volumes }) => volumes.map(volume => volume.id))
    const { dependentIds = [], turnAtMs = {} } = node.drain?.failed === false ? node.drain : {}
    if (groups.length === 0) tx.update('node', drainedNode, { spec: true })
    else
      tx.update('node', {
        ...node,
        drain: { startedAtMs, volumeIds, queuedIds, dependentIds, turnAtMs, failed: false },
      })
    redirectOtherDrains(deps, tx, node, id)
    return { plan }
  })
}

/** A task's ID changes when it restarts, and its next node is only a prediction. */
function drainFacts({ id }: Node, { steps, volumes }: PlanDrainResponse): PlanFacts {
  const tasks = steps.map(({ name, action, blocked }) => `${name} ${action === 'stay'} ${blocked}`)
  const data = volumes.map(({ name, toNodeId, obstacle }) => [name, toNodeId, obstacle !== ''])
  return [id, [...new Set(tasks)], data]
}

function beginMoves(
  tx: Tx,
  groups: DrainPlan['groups'],
  order: Pick<VolumeMove, 'id' | 'fromNodeId' | 'startedAtMs'>,
): void {
  for (const [at, { volumes, toNodeId }] of groups.entries())
    if (toNodeId !== '' && volumes.every(({ move }) => move === null))
      beginMove(tx, volumes, { ...order, toNodeId, keepSource: false, id: `${order.id}${at}` })
}

/** Chooses new destinations for the volumes that other drains are moving to the node. */
function redirectOtherDrains(deps: ControlDeps, tx: Tx, node: Node, id: string): void {
  const [access, startedAtMs] = [accessOf(deps, tx), deps.clock.now()]
  for (const [at, other] of tx.list('node').entries()) {
    const arriving = (other.drain?.volumeIds ?? [])
      .flatMap(volumeId => tx.get('volume', volumeId) ?? [])
      .filter(
        ({ move }) => move?.fromNodeId === other.id && move.toNodeId === node.id && !move.restore,
      )
    if (arriving.length === 0 || permissionObstacle(access, arriving) !== '') continue
    for (const volume of arriving)
      abortOperation(tx, volume, startedAtMs, `${nodeName(node)} is being drained`)
    const ids = new Set(arriving.map(volume => volume.id))
    const { groups } = planFor(deps, tx, other, { id: other.id, moveData: true })
    const cancelled = groups.filter(({ volumes }) => volumes.some(volume => ids.has(volume.id)))
    beginMoves(tx, cancelled, { id: `${id}r${at}r`, fromNodeId: other.id, startedAtMs })
  }
}

/** Discards the pending drain. Moves that the caller may not cancel continue. */
function cancelDrain(deps: ControlDeps, tx: Tx, node: Node): void {
  if (!node.drain) return
  const access = accessOf(deps, tx)
  for (const volume of node.drain.volumeIds.flatMap(id => tx.get('volume', id) ?? [])) {
    const { move } = volume
    if (move?.fromNodeId !== node.id || move.restore) continue
    if ([volume, ...movingWith(tx, move)].every(each => access.allows('deploy', 'volume', each)))
      abortOperation(tx, volume, deps.clock.now())
  }
  tx.update('node', { ...node, drain: null })
}

async function outsideUsersFor(
  deps: ControlDeps,
  { id, moveData }: PlanDrainRequest,
): Promise<OutsideUsers | undefined> {
  if (!moveData) return undefined
  const node = deps.store.view(tx => tx.resolve('node', id))
  return outsideUsers(deps, node.id)
}

function planFor(
  deps: ControlDeps,
  tx: ReadTx,
  node: Node,
  request: PlanDrainRequest,
  outside?: OutsideUsers,
): DrainPlan {
  if (request.moveData && request.discardData)
    throw new StatusError('InvalidArgument', 'a drain cannot both move and discard data')
  const [nowMs, addresses, access] = [deps.clock.now(), deps.addresses?.(), accessOf(deps, tx)]
  return planNodeDrain({ tx, node, nowMs, addresses, access, outsideUsers: outside }, request)
}

export function accessOf({ permits }: ControlDeps, tx: ReadTx): DrainAccess {
  return {
    viewsAll: permits?.('view', ALL_STACKS) ?? true,
    allows: (permission, kind, object) => permits?.(permission, ownerOf(tx, kind, object)) ?? true,
  }
}
