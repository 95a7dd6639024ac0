// Reads what the rest of the cluster means for one service, so that reconcile() needs no store.
import type { LogDriver, Node, Service, Task, Wait } from '../../../proto/index.ts'
import { serviceVolumes } from '../../../services/data/selections.ts'
import { migrationNames } from '../../../services/release/migrations.ts'
import { isLostNode } from '../../../services/node/node.ts'
import { nameOf, nodeName } from '../../../services/kinds/object-names.ts'
import { isFailure } from '../../../services/task/restart.ts'
import { writtenVolumes } from '../../../services/task/shutdown.ts'
import { isDesired, isRunnable } from '../../../services/task/task.ts'
import { isRollback } from '../../../services/release/update.ts'
import { retainedSpecs } from '../../../services/release/working-revision.ts'
import { generatesFiles } from '../../data/generated-files.ts'
import { missingDataNotes } from '../../data/marks/notes.ts'
import { isUnfencedWriter } from '../../data/unfenced.ts'
import { isHeldForRollback } from '../../data/volumes/home.ts'
import { dependentWait } from '../../gate/dependents.ts'
import { groupsOfTasks } from '../../gate/group.ts'
import { awaitedPredecessors, lastHeldVersions } from '../../gate/predecessors.ts'
import { staleSenderFinder } from '../../nodes/dispatcher/stale-hosts.ts'
import { nodesById } from '../../state/nodes-by-id.ts'
import { isDeployedFromFile } from '../../state/owner.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { failedPeer } from '../rollout/peers.ts'
import { stoppedForStepsUntilMs } from '../rollout/step-data.ts'
import { troubleFinder } from '../rollout/watch/dependencies.ts'
import { hasOlderImage } from '../rollout/working.ts'
import type { ServiceFacts, TaskFacts } from './plan.ts'
import { isDataHome } from './slot/local-data.ts'
import { dependentsStopMs, hasUnmetDependencies } from './stopped.ts'
import { isAllocated, isOverlay } from '../../allocator/allocated.ts'
import { jointStopWaits } from '../joint-stop/wait.ts'

/** Read once for all the services of a transaction. */
export interface ClusterFacts {
  readonly nodes: ReadonlyMap<string, Node>
  readonly defaultLogDriver: LogDriver | null
  readonly unfitIds: ReadonlySet<string>
  readonly findStaleSender: (task: Task) => Node | undefined
  /** Returns the names of the services whose completion another service waits for. */
  readonly migrations: () => ReadonlySet<string>
  readonly heldVersions: () => ReadonlyMap<string, number>
  readonly jointStops: () => ReadonlyMap<string, Wait>
}

const NONE: ReadonlySet<string> = new Set()

/** For a preview, which predicts where tasks end up and skips the waits on the way there. */
export const NO_FACTS: ServiceFacts & TaskFacts = {
  predecessors: [],
  predecessorTasks: [],
  lastHeldVersion: 0,
  awaitsFileRollback: false,
  isFromFile: false,
  isMigration: false,
  hasOlderImage: false,
  generatesFiles: false,
  hasUnmetDependencies: false,
  dependentsStopMs: undefined,
  troubledUntilMs: undefined,
  failedPeer: undefined,
  sourcesTakenOver: NONE,
  jointStopWait: undefined,
  stoppedForStepsUntilMs: 0,
  lacksWorkingNetwork: false,
  groupedServiceIds: NONE,
  lostJoinIds: NONE,
  missingDataIds: NONE,
  dataHomeIds: NONE,
  unfencedWriterIds: NONE,
  staleSenders: new Map(),
  dependentWaits: new Map(),
}

export function clusterFacts(tx: ReadTx, unfitIds: ReadonlySet<string>): ClusterFacts {
  const [cluster] = tx.list('cluster')
  let migrations: ReadonlySet<string> | undefined
  let held: ReadonlyMap<string, number> | undefined
  let waits: ReadonlyMap<string, Wait> | undefined
  return {
    nodes: nodesById(tx),
    defaultLogDriver: cluster?.spec?.defaultLogDriver ?? null,
    unfitIds,
    findStaleSender: staleSenderFinder(tx),
    heldVersions: () => (held ??= lastHeldVersions(tx.list('service'))),
    jointStops: () => (waits ??= jointStopWaits(tx)),
    migrations: () =>
      (migrations ??= migrationNames(tx.list('service').flatMap(({ spec }) => spec ?? []))),
  }
}

export function serviceFacts(
  tx: ReadTx,
  service: Service,
  sidecars: readonly Task[],
  { nodes, migrations, jointStops, heldVersions }: ClusterFacts,
): ServiceFacts {
  const tasks = tx.tasksOfService(service.id)
  const wasStopped = tasks.some(task => task.leaving?.suspended)
  const oneOfEach = new Map([...tasks.slice(0, 1), ...sidecars].map(task => [task.serviceId, task]))
  const grouped = groupsOfTasks(tx, [...oneOfEach.values()]).flatMap(([, members]) => members)
  return {
    predecessors: awaitedPredecessors(tx, service),
    predecessorTasks: service.predecessors.flatMap(({ serviceId }) => tx.tasksOfService(serviceId)),
    lastHeldVersion: heldVersions().get(service.id) ?? 0,
    awaitsFileRollback: serviceVolumes(service.spec).some(name =>
      isHeldForRollback(tx.byName('volume', name)[0]),
    ),
    isFromFile: isDeployedFromFile(tx, service),
    isMigration: migrations().has(nameOf(service)),
    hasOlderImage: isRollback(service) && hasOlderImage(tx, service),
    generatesFiles: isRollback(service) && generatesFiles(tx, service),
    hasUnmetDependencies: wasStopped && hasUnmetDependencies(tx, service, nodes),
    dependentsStopMs: service.stopped ? dependentsStopMs(tx, service) : undefined,
    troubledUntilMs: tasks.some(isFailure)
      ? troubleFinder(tx, service, service.updateStatus?.startedAtMs ?? 0)()
      : undefined,
    failedPeer: failedPeer(tx, service),
    sourcesTakenOver: sourcesTakenOver(tx, service),
    jointStopWait: jointStops().get(service.id),
    stoppedForStepsUntilMs: stoppedForStepsUntilMs(tx, service),
    lacksWorkingNetwork: wasStopped && lacksWorkingNetwork(tx, service),
    groupedServiceIds: new Set(grouped.map(task => task.serviceId)),
  }
}

function lacksWorkingNetwork(tx: ReadTx, { workingSpec }: Service): boolean {
  return (workingSpec?.task?.networks ?? [])
    .flatMap(({ target }) => tx.get('network', target) ?? [])
    .some(network => isOverlay(network) && !isAllocated(network))
}

export function taskFacts(
  tx: ReadTx,
  tasks: readonly Task[],
  { nodes, findStaleSender }: ClusterFacts,
  nowMs: number,
): TaskFacts {
  const idsOf = (some: readonly Task[], has: (task: Task) => unknown): ReadonlySet<string> =>
    new Set(some.filter(has).map(({ id }) => id))
  // A service may have thousands of tasks, and the checks of their data are the costly ones.
  const mounting = tasks.filter(
    ({ spec, storage, status }) =>
      spec?.container?.mounts.length || storage || status?.anonymousVolumes,
  )
  const hasLostJoin = ({ joinedTaskId }: Task): boolean => {
    const joined = joinedTaskId === '' ? undefined : tx.get('task', joinedTaskId)
    return joinedTaskId !== '' && (joined === undefined || !isRunnable(joined))
  }
  const waits = tasks.filter(isDesired).flatMap(task => {
    const wait = dependentWait(tx, [task], nowMs)
    return wait ? [[task.id, wait] as const] : []
  })
  return {
    lostJoinIds: idsOf(tasks, hasLostJoin),
    missingDataIds: idsOf(mounting, task => isDesired(task) && missingDataNotes(tx, task).length),
    dataHomeIds: idsOf(mounting, task => isDataHome(tx, task)),
    unfencedWriterIds: idsOf(
      mounting,
      task => isLostNode(nodes.get(task.nodeId)) && isUnfencedWriter(tx, task),
    ),
    staleSenders: new Map(
      tasks.flatMap(task => {
        const node = findStaleSender(task)
        return node ? [[task.id, nodeName(node)] as const] : []
      }),
    ),
    dependentWaits: new Map(waits),
  }
}

export function sourcesTakenOver(tx: ReadTx, service: Service): ReadonlySet<string> {
  const written = (spec: Service['spec']): readonly string[] =>
    writtenVolumes({ spec: spec?.task ?? null })
  const kept = written(service.spec)
  const left = retainedSpecs(service)
    .flatMap(written)
    .filter(source => !kept.includes(source))
  const isTaken = (source: string): boolean =>
    tx
      .list('service')
      .some(({ spec, rollout }) => !rollout?.hookOf && written(spec).includes(source))
  return new Set(left.filter(isTaken))
}
