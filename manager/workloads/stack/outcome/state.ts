// Compares a stack revision with the services as they are now.
import { make } from '../../../../proto/codec.ts'
import { type DeployOutcome, DeployState, type Revision, v1 } from '../../../../proto/index.ts'
import {
  isProvisional,
  isUndecided,
  rollbackTarget,
} from '../../../../services/release/deploy-outcome.ts'
import { specName } from '../../../../services/kinds/object-names.ts'
import { versionedVolumes } from '../../../data/volumes/seed/versions.ts'
import { nodesById } from '../../../state/nodes-by-id.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { hookName } from '../../rollout/hook.ts'
import { isPendingSuccessor, takeoverBy } from '../handover/pending.ts'
import { currentContent } from '../history/revisions.ts'
import { isLeavingNetwork, networkMoves } from '../../networks/moves.ts'
import { excusesOf } from './blame.ts'
import { retriedSlots } from './retry.ts'
import { decideOutcome, hasChanged, type StackService } from './decide.ts'
import { newestRevisionOf, portable, revisionsOf, servicesOf } from '../../../revisions/stacks.ts'
import { hooksOf } from '../../rollout/steps.ts'

export function outcomeNow(
  tx: ReadTx,
  { stackId, number, stack, atMs, commit }: Revision,
  outcome: DeployOutcome,
  nowMs: number,
): DeployOutcome {
  const services = stackServices(tx, stack, atMs, nowMs)
  const revisions = revisionsOf(tx, stackId)
  const isNewest = revisions.at(-1)?.number === number
  // The same failure may fail earlier deploys, whose outcomes have not been stored yet.
  const earlier = isNewest ? revisions.slice(0, -1).map(each => withVerdict(tx, each, nowMs)) : []
  const target = rollbackTarget(earlier, number)
  const isImplied = Boolean(commit) && !tx.get('stack', stackId)?.atomic
  return decideOutcome({
    outcome,
    services,
    nodes: nodesById(tx),
    target: target?.number,
    guardedSpecs: isImplied ? target?.stack?.services : undefined,
    isNewest,
    nowMs,
  })
}

/** Returns the revision with any late failure in its outcome. This never requests a rollback. */
export function withVerdict(tx: ReadTx, revision: Revision, nowMs: number): Revision {
  const { outcome, stack, atMs } = revision
  if (!outcome || !isProvisional(outcome)) return revision
  const state = { services: stackServices(tx, stack, atMs, nowMs), nodes: nodesById(tx), nowMs }
  return {
    ...revision,
    outcome: decideOutcome({ ...state, outcome, target: undefined, isNewest: false }),
  }
}

/**
 * Returns the outcome of a deploy that changed nothing, or undefined if the stack is gone. It is
 * that of the revision, unless that one failed earlier: its services may have recovered since.
 */
export function repeatedOutcome(
  tx: ReadTx,
  name: string,
  revision: Revision | undefined,
  nowMs: number,
): DeployOutcome | undefined {
  const [stack] = tx.byName('stack', name)
  if (!stack || stack.removing) return undefined
  const { outcome } = revision ?? {}
  const isPast = [DeployState.DEPLOY_FAILED, DeployState.DEPLOY_SUPERSEDED]
  if (outcome && !isPast.includes(outcome.state)) return outcome
  const content = currentContent(tx, stack)
  const names = content.services.map(spec => ({ name: specName(spec) }))
  return decideOutcome({
    outcome: make(v1.DeployOutcome, { services: names }),
    services: stackServices(tx, content, nowMs),
    nodes: nodesById(tx),
    target: undefined,
    isNewest: true,
    nowMs,
  })
}

/** Returns the stack's newest revision, if its outcome depends on more than its services' updates. */
export function unsettledRevision(tx: ReadTx, name: string): number | undefined {
  const { number, outcome } = newestRevisionOf(tx, name) ?? {}
  if (!outcome) return undefined
  const isPending = isPendingSuccessor(tx)
  const services = servicesOf(tx, name)
  const isRetry = services.some(each => retriedSlots(each, tx.tasksOfService(each.id)).length > 0)
  const takesLonger = isUndecided(outcome) && (isRetry || networkMoves(tx, name).length > 0)
  return takesLonger || services.some(isPending) ? number : undefined
}

/** Returns the names of the services that were added, changed, scaled or removed since. */
export function changedServices(tx: ReadTx, { stack, atMs }: Revision): readonly string[] {
  return [...stackServices(tx, stack, atMs)]
    .filter(([, each]) => hasChanged(each))
    .map(([name]) => name)
}

function stackServices(
  tx: ReadTx,
  stack: Revision['stack'],
  atMs: number,
  nowMs = atMs,
): ReadonlyMap<string, StackService> {
  const deployed = new Map(stack?.services.map(spec => [specName(spec), spec]))
  const current = new Map(servicesOf(tx, stack?.name ?? '').map(one => [specName(one.spec), one]))
  const services = new Map<string, StackService>()
  const successorIds = new Set(
    [...current.values()].flatMap(({ movingRoutes }) => movingRoutes.map(it => it.successorId)),
  )
  const isPending = isPendingSuccessor(tx)
  const leavesNetwork = isLeavingNetwork(tx, stack?.name ?? '')
  for (const name of new Set([...deployed.keys(), ...current.keys()])) {
    const service = current.get(name)
    const volumes = service?.spec ? versionedVolumes(tx, stack?.name ?? '', [service.spec]) : []
    services.set(name, {
      deployedSpec: deployed.get(name),
      currentSpec: service?.spec ? portable(tx, service.spec) : undefined,
      service,
      tasks: service ? tx.tasksOfService(service.id) : [],
      hookTasks: (['before', 'after'] as const)
        .flatMap(kind =>
          service && hooksOf(service.spec, kind).length > 0 ? hookName(service, kind) : [],
        )
        .flatMap(hook => tx.byName('service', hook))
        .flatMap(({ id }) => tx.tasksOfService(id)),
      files: volumes.flatMap(({ seed }) => seed ?? []),
      takesOverRoute: successorIds.has(service?.id ?? ''),
      takeover: service && isPending(service) ? takeoverBy(tx, service, nowMs) : undefined,
      leavesNetwork,
      excuses: service && excusesOf(tx, service, atMs, nowMs),
    })
  }
  return services
}
