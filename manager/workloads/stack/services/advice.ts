// Tells the user which line of the file would make a change safer. Advice only adds text to the
// plan, and only for a service whose tasks this deploy replaces.
import {
  UpdateFailureAction,
  UpdateOrder,
  type Service,
  type ServiceSpec,
  type StackStep,
} from '../../../../proto/index.ts'
import { migrationJobOf } from '../../../../services/release/migrations.ts'
import { hasHealthcheck } from '../../../../services/release/monitor.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import { isJob } from '../../../../services/service/service.ts'
import { isRunnable } from '../../../../services/task/task.ts'
import {
  hasFailedRevision,
  mayFailRevision,
  mayReturn,
} from '../../../../services/release/working-revision.ts'
import { writesUnsharedData } from '../../../../services/data/written-data.ts'
import { orderSuggestions } from '../../../../services/spec/default-order.ts'
import { referencedService } from '../../../state/name-binding.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { cachedAddressTexts, lostAliasTexts, lostPeerTexts, prunedPeerTexts } from './lost-peers.ts'
import { memoized } from '../../../../runtime/collections.ts'
import { equal } from '../../../../runtime/equal.ts'
import { routePortsOf } from '../../../../services/routes/servers.ts'
import { publishedTargets } from '../../../../services/routes/address.ts'
import { portsText } from '../../../../services/task/listening.ts'
import { alikeServices, mayBeInGroup, runsSameProgram } from '../../../../services/group/group.ts'
import { groupSettings } from '../../../../services/group/settings.ts'
import { namesText } from '../../../../services/format/counted.ts'
import { sharedFileChange } from '../../rollout/returning-files.ts'
import { areConnected, neighborsOf } from '../../rollout/watch/dependencies.ts'
import { partsOf, stackOf } from '../model/labels.ts'
import type { StackPeers } from './peers.ts'
import type { ServiceReplacement } from '../model/comparison.ts'

export interface AdviceInput extends ServiceReplacement {
  readonly peers: StackPeers
}

/** Returns the risk and the line that removes it, or nothing. */
type Adviser = (tx: ReadTx, change: AdviceInput) => readonly string[]

const ADVISERS: readonly Adviser[] = [
  lostPeerTexts,
  lostAliasTexts,
  prunedPeerTexts,
  cachedAddressTexts,
  healthCheckAdvice,
  closedPortAdvice,
  arbiterAdvice,
  dependsOnAdvice,
  sharedFilesAdvice,
  migrationAdvice,
  maintenanceAdvice,
  startFirstAdvice,
]

/** These concern the file rather than the change, so every release repeats them. */
const ROUTINE: ReadonlySet<Adviser> = new Set([
  healthCheckAdvice,
  migrationAdvice,
  startFirstAdvice,
])

/** Call this once all services of the stack have been written to `tx`. */
export function adviceFor(
  tx: ReadTx,
  change: AdviceInput,
): Pick<StackStep, 'details' | 'routineDetails'> {
  const advice = ADVISERS.map(advise => ({ advise, texts: advise(tx, change) }))
  return {
    details: advice.flatMap(({ texts }) => texts),
    routineDetails: advice.flatMap(({ advise, texts }) => (ROUTINE.has(advise) ? texts : [])),
  }
}

function startFirstAdvice(_: ReadTx, { requested, after }: ServiceReplacement): readonly string[] {
  return after.spec ? orderSuggestions(requested, after.spec) : []
}

/** Without a route, a published port or a health check, only an exit shows that a task is broken. */
function healthCheckAdvice(tx: ReadTx, { after }: ServiceReplacement): readonly string[] {
  const { spec } = after
  if (!spec || isJob(spec) || hasHealthcheck(spec)) return []
  if (spec.routes.length > 0 || spec.endpoint?.ports.length) return []
  // A task reports its health if the image has a check.
  const isUncheckedServer = tx
    .tasksOfService(after.id)
    .filter(isRunnable)
    .some(({ status }) => status?.container?.sockets?.names.length && !status.container.health)
  return isUncheckedServer && neighborsOf(tx, after).length > 0
    ? [
        'a new task that runs but does not serve its clients counts as working; to detect that, add a healthcheck',
      ]
    : []
}

/** A service with data stops first, and its outage may outlast the minute that a neighbor gets. */
function dependsOnAdvice(tx: ReadTx, { after }: ServiceReplacement): readonly string[] {
  const hasData = ({ id, spec }: Service): boolean =>
    tx.tasksOfService(id).some(task => writesUnsharedData(spec, task))
  if (!after.watch || !mayFailRevision(after) || after.spec?.rollout?.dependsOn.length) return []
  if (hasData(after)) return []
  const restartsToo = ({ watch }: Service): boolean =>
    watch?.startedAtMs === after.watch?.startedAtMs
  const server = neighborsOf(tx, after).find(
    each => restartsToo(each) && hasData(each) && !areConnected(tx, after, each),
  )
  if (!server) return []
  const name = nameOf(server).replace(`${stackOf(server)}_`, '')
  return [
    `${name} restarts too, and an outage of over a minute can fail this update; if this service uses it, add depends_on: [${name}]`,
  ]
}

function sharedFilesAdvice(tx: ReadTx, { after }: ServiceReplacement): readonly string[] {
  const isAtomic = tx.byName('stack', stackOf(after) ?? '')[0]?.atomic
  const shared = after.watch && mayFailRevision(after) && !isAtomic && sharedFileChange(tx, after)
  if (!shared) return []
  return [
    `if this update fails, the new files in volume ${nameOf(shared.volume)} may stay for ${nameOf(shared.sharer)}; to roll back both, add x-skein: { atomic: true } to the file`,
  ]
}

/** A replaced task does not return after a migration, because it may not fit the new schema. */
function migrationAdvice(tx: ReadTx, { after }: ServiceReplacement): readonly string[] {
  const isAtomic = tx.byName('stack', stackOf(after) ?? '')[0]?.atomic
  const rollsBack = after.spec?.update?.failureAction === UpdateFailureAction.FAILURE_ROLLBACK
  if (!after.watch || !after.workingSpec || !mayFailRevision(after) || isAtomic || rollsBack)
    return []
  const migration = migrationJobOf(after, name => referencedService(tx, after, name))
  if (!migration) return []
  const name = migration.replace(`${stackOf(after)}_`, '')
  return [
    `${name} may migrate data with the new image, so replaced tasks do not return if this update fails; if the old image still fits, set deploy.update_config.failure_action: rollback`,
  ]
}

/** A maintenance page does not count as working, so a failed update would reopen the site. */
function maintenanceAdvice(_: ReadTx, { before, after }: ServiceReplacement): readonly string[] {
  if (!before.watch?.doubtful || hasFailedRevision(before)) return []
  if (!after.watch || !mayReturn(after) || !mayFailRevision(after)) return []
  return [
    `the running revision returns mostly 5xx, so a failed update returns to service revision ${after.watch.workingRevision} instead; if that must not serve, as during maintenance, set deploy.update_config.failure_action: continue`,
  ]
}

/** A stop-first update to a mistyped port serves nothing until the wait for that port has ended. */
function closedPortAdvice(tx: ReadTx, { before, after }: ServiceReplacement): readonly string[] {
  const [old, spec] = [before.spec, after.spec]
  if (!old || !spec || spec.update?.order === UpdateOrder.START_FIRST) return []
  if (!equal(old.task?.container, spec.task?.container)) return []
  const portsOf = ({ routes, endpoint }: ServiceSpec): readonly number[] => [
    ...routePortsOf(routes),
    ...publishedTargets(endpoint?.ports ?? []),
  ]
  const open = tx
    .tasksOfService(after.id)
    .filter(isRunnable)
    .flatMap(({ status }) => status?.container?.listeners?.ports ?? [])
  const closed = [...new Set(portsOf(spec))].filter(
    port => port !== 0 && !portsOf(old).includes(port) && !open.includes(port),
  )
  if (open.length === 0 || closed.length === 0) return []
  return [
    `the running tasks were not seen listening on ${portsText(closed)}; check the port, because a wrong one can interrupt the service until the update fails`,
  ]
}

const alikeAmong = memoized(alikeServices)

/** An arbiter has no data, so Skein does not infer a group from two members and their arbiter. */
function arbiterAdvice(tx: ReadTx, { after }: ServiceReplacement): readonly string[] {
  if (after.spec?.mode !== 'replicated' || after.spec.routes.length > 0) return []
  if (
    groupSettings(after.spec).name !== undefined ||
    mayBeInGroup(tx.get('service', after.id) ?? after)
  )
    return []
  const holders = alikeAmong(partsOf(tx, 'service', stackOf(after) ?? '')).find(
    ({ services }) => services.length > 1 && services.every(each => runsSameProgram(each, after)),
  )
  return holders
    ? [
        `may stop together with ${namesText(holders.services.map(nameOf))}; if it votes with them, give them all the same x-skein.group`,
      ]
    : []
}
