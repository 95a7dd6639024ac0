import type { RebalanceRequest, RebalanceResponse, Service } from '../../../proto/index.ts'
import { beginMoves, planMoves } from '../../workloads/rebalance/begin.ts'
import type { ReadTx } from '../../state/store/types.ts'
import type { ControlDeps } from '../deps.ts'
import { planSpread, type SpreadPlan } from '../../workloads/rebalance/members.ts'
import { DestinationPlanner } from '../../scheduler/data-groups/destination.ts'
import { accessOf } from '../node/drain.ts'
import { newId } from '../../../runtime/random.ts'
import { beginMove } from '../../data/volumes/move/request.ts'

/**
 * Plans which tasks to move and starts as many moves as the concurrency limit allows. With
 * `dry_run`, it only returns the plan.
 * @throws StatusError NotFound for an unknown service
 */
export async function rebalance(
  deps: ControlDeps,
  request: RebalanceRequest,
): Promise<RebalanceResponse> {
  const optionsFor = (tx: ReadTx) => ({
    services: servicesOf(tx, request.services),
    maxMoves: request.maxMoves,
    nowMs: deps.clock.now(),
  })
  const spreadOf = (tx: ReadTx): SpreadPlan => {
    if (!request.moveData) return { moves: [], staying: [], underWay: [] }
    const planner = new DestinationPlanner(tx, deps.clock.now(), deps.addresses?.())
    return planSpread({ ...optionsFor(tx), planner, access: accessOf(deps, tx) })
  }
  if (request.dryRun)
    return deps.store.view(tx => merged(planMoves(tx, optionsFor(tx)), spreadOf(tx)))
  const id = request.moveData ? newId(deps.random) : ''
  return deps.store.update(tx => {
    const spread = spreadOf(tx)
    const moves = spread.moves.slice(0, 1)
    const order = { id, startedAtMs: deps.clock.now(), keepSource: false }
    for (const { volumes, fromNodeId, toNodeId } of moves) {
      // The mover adds the anonymous volumes, which a limited role may not create.
      const stored = volumes.filter(({ meta }) => meta)
      beginMove(tx, stored.length > 0 ? stored : volumes, { ...order, fromNodeId, toNodeId })
    }
    // Other tasks move afterwards, because the members change the load of the nodes.
    const isSpreading = moves.length + spread.underWay.length > 0
    const others = beginMoves(tx, { ...optionsFor(tx), ...(isSpreading && { services: [] }) })
    return { ...merged(others, { ...spread, moves }), begun: others.begun + moves.length }
  })
}

function merged(plan: RebalanceResponse, spread: SpreadPlan): RebalanceResponse {
  const members = [...spread.moves, ...spread.staying, ...spread.underWay].map(({ name }) => name)
  const isOther = ({ name }: { readonly name: string }): boolean => !members.includes(name)
  return {
    begun: plan.begun,
    moves: [...spread.moves.map(({ volumes: _volumes, ...move }) => move), ...plan.moves],
    underWay: [...spread.underWay, ...plan.underWay.filter(isOther)],
    staying: [...spread.staying, ...plan.staying.filter(isOther)],
  }
}

function servicesOf(tx: ReadTx, references: readonly string[]): readonly Service[] {
  if (references.length === 0) return tx.list('service')
  return references.map(reference => tx.resolve('service', reference))
}
