import type { MoveVolumeRequest, RestoreVolumeRequest } from '../../proto/index.ts'
import type { Registry } from 'prom-client'
import { ResourcePool } from '../../runtime/resources.ts'
import { LOG_FORMAT } from '../../proto/log-format.ts'
import type { HandlersOf } from '../../proto/service.ts'
import { transactionFor } from '../access/caller-store.ts'
import { userOf } from '../access/principal.ts'
import {
  createAlertChannel,
  listAlertChannels,
  removeAlertChannel,
  testAlertChannel,
} from './alerts/channels.ts'
import { listAlerts } from './alerts/list.ts'
import { createAlertSilence, removeAlertSilence } from './alerts/silences.ts'
import { authorOf } from './author.ts'
import { listCertificates, removeCertificate, renewCertificate } from './certificate.ts'
import { getCluster, getJoinTokens, getUnlockKey, updateCluster } from './cluster/cluster.ts'
import { issueMetricsToken } from './cluster/metrics-token.ts'
import { takePorts } from './container/ports.ts'
import {
  createContainer,
  getContainer,
  removeContainer,
  updateContainer,
} from './container/container.ts'
import { connectContainer, disconnectContainer } from './container/networks.ts'
import { getObject, listObjects } from './objects.ts'
import { createConfig, createSecret, removePayload, updatePayload } from './payload.ts'
import { BundleUploads } from '../images/uploads.ts'
import { putBundle } from './stack/bundle.ts'
import { checkpointStack, listCheckpoints, removeCheckpoint } from './stack/checkpoints.ts'
import { cloneStack } from './stack/clone.ts'
import { cancelRollback, rollBackWithData } from './stack/data-rollback.ts'
import { locatePaths } from './stack/paths.ts'
import { listEvents } from './watch/events.ts'
import { finishUpgrade } from '../nodes/role/finish-upgrade.ts'
import { SharedWrites } from '../state/store/shared-writes.ts'
import type { ControlDeps } from './deps.ts'
import { getManagerStatus } from './cluster/manager-status.ts'
import { listProblems } from './cluster/problems.ts'
import { addSubnets, createNetwork, removeNetwork } from './network/network.ts'
import { encryptNetworks } from './network/encrypt.ts'
import { renumberIngress } from './network/renumber.ts'
import { explainName, explainPath, checkNetworks } from './network/diagnostics.ts'
import { drainNode, planDrain } from './node/drain.ts'
import { getNode, leaveCluster, listNodes, removeNode, updateNode } from './node/node.ts'
import { getUsage } from './node/usage.ts'
import { readAccessLog } from './route/access-log.ts'
import { getRouteTraffic } from './route/traffic.ts'
import { rebalance } from './cluster/rebalance.ts'
import { listRoutes } from './route/list.ts'
import { runJob } from './service/job.ts'
import { listServices } from './service/list.ts'
import { restartService, restartStack, startStack, stopStack } from './stack/lifecycle.ts'
import { purgeLogs } from './stack/purge-logs.ts'
import { listRetainedImages } from './service/retained-images.ts'
import { listRevisions, pinRevision } from './service/revision.ts'
import { replaceSlot } from './service/replace.ts'
import { decideRollout, pauseUpdate } from './service/rollout.ts'
import { createService, removeService, updateService } from './service/service.ts'
import { explainTask, getTask, listTasks } from './service/task.ts'
import { deployStack, rollBackStack } from './stack/deploy.ts'
import { getStackSource, listStackRevisions, pinStackRevision } from './stack/history.ts'
import { listStacks } from './stack/list.ts'
import { planPromotion } from './stack/promotion.ts'
import { removeStack } from './stack/remove.ts'
import { backupCluster, listClusterBackups } from './cluster/backup.ts'
import { backupVolume, cancelVolumeBackup } from './volume/backup/backup.ts'
import { failoverVolume, setVolumeFailover } from './volume/failover.ts'
import { removeBackupDestination } from './volume/backup/destinations.ts'
import { restoreVolume } from './volume/backup/restore.ts'
import { restoreSetAside } from './volume/backup/restore-set-aside.ts'
import {
  createBackupTarget,
  listBackupTargets,
  removeBackupTarget,
} from './volume/backup/targets.ts'
import { listVolumeBackups } from './volume/backup/list.ts'
import { cancelVolumeMove, moveVolume } from './volume/move.ts'
import { planVolumeChange } from './volume/plan.ts'
import { prepareSeed, readSeed, writeSeed } from './volume/seed.ts'
import { acceptData } from './volume/accept.ts'
import { createVolume, listVolumes, removeVolume, settleVolume } from './volume/volume.ts'
import { linkGit } from './git/link.ts'
import { cancelGit, copyGitRecords, getGitLog, listGitAttempts } from './git/attempts.ts'
import { listGitLinks, pauseGit, pollGit, resumeGit, syncGit, unlinkGit } from './git/links.ts'
import { watch } from './watch/watch.ts'
import { createOneOff, startOneOff, waitOneOff } from './service/one-off.ts'
import { backupStack } from './volume/backup/stack/backup.ts'
import { listStackBackups } from './volume/backup/stack/list.ts'
import { restoreStack } from './volume/backup/stack/restore.ts'
import { type Bindings, bindings } from './bindings.ts'

type SharedDeps = ControlDeps & { readonly registry: Registry }
type SomeHandlers = Partial<HandlersOf<'Control'>>

/**
 * The handlers of the Control service. They run on the leader: on a follower, LeaderProxy.wrap()
 * forwards all calls except those in LOCAL_METHODS.
 */
export function controlHandlers(shared: SharedDeps): HandlersOf<'Control'> {
  const bound = bindings(shared)
  return {
    ...clusterHandlers(bound),
    ...workloadHandlers(bound, shared),
    ...resourceHandlers(bound),
    ...stackHandlers(bound),
    ...volumeHandlers(bound, shared),
    ...monitoringHandlers(bound, shared),
  }
}

function clusterHandlers({ call, serialized, read }: Bindings) {
  return {
    getCluster: read(getCluster),
    // The proxy's ports depend on published ports. A root rotation may wait for an external CA.
    updateCluster: (request, caller) =>
      (request.rotateRoot ? call : serialized)(updateCluster)(request, caller),
    backupCluster: call(backupCluster),
    listClusterBackups: read(listClusterBackups),
    finishUpgrade: call(async deps => ({
      ...(await finishUpgrade(deps.store, deps.nodeId())),
      logFormat: LOG_FORMAT,
    })),
    getJoinTokens: read(getJoinTokens),
    getUnlockKey: read(getUnlockKey),
    issueMetricsToken: call(issueMetricsToken),

    getNode: read(getNode),
    listNodes: read(listNodes),
    updateNode: call(updateNode),
    planDrain: read(planDrain),
    drainNode: call(drainNode),
    removeNode: call(removeNode),
    leaveCluster: call(leaveCluster),
  } satisfies SomeHandlers
}

function workloadHandlers({ call, serialized, read, serialize }: Bindings, shared: SharedDeps) {
  // All pending requests to create a service are batched into one serialized call and one commit.
  const creations = new SharedWrites(shared.store, { within: serialize })
  return {
    createService: call((deps, request, caller) =>
      createService(deps, request, caller, write =>
        creations.add(authorOf(caller), tx => write(transactionFor(tx, deps.clock, caller))),
      ),
    ),
    getService: read(getObject('service')),
    listServices: read(listServices),
    updateService: serialized(updateService),
    listRevisions: read(listRevisions),
    listRetainedImages: read(listRetainedImages),
    decideRollout: call(decideRollout),
    pauseUpdate: call(pauseUpdate),
    replaceSlot: serialized(replaceSlot),
    restartService: serialized(restartService),
    pinRevision: call(pinRevision),
    runJob: call(runJob),
    createOneOff: serialized(createOneOff),
    startOneOff: call(startOneOff),
    waitOneOff: read(waitOneOff),
    removeService: call(removeService),

    getTask: read(getTask),
    listTasks: read(listTasks),
    listRoutes: read(listRoutes),
    explainTask: read(explainTask),

    rebalance: (request, caller) =>
      (request.dryRun ? read : serialized)(rebalance)(request, caller),

    createContainer: serialized(createContainer),
    getContainer: read(getContainer),
    listContainers: read(listObjects('container')),
    updateContainer: serialized(updateContainer),
    removeContainer: call(removeContainer),
    takePorts: serialized(takePorts),
    connectContainer: serialized(connectContainer),
    disconnectContainer: call(disconnectContainer),
  } satisfies SomeHandlers
}

function resourceHandlers({ call, serialized, read }: Bindings) {
  return {
    createNetwork: call(createNetwork),
    getNetwork: read(getObject('network')),
    listNetworks: read(listObjects('network')),
    addSubnets: serialized(addSubnets),
    renumberIngress: serialized(renumberIngress),
    encryptNetworks: call(encryptNetworks),
    removeNetwork: serialized(removeNetwork),

    checkNetworks: read(checkNetworks),
    explainName: read(explainName),
    explainPath: read(explainPath),

    createSecret: call(createSecret),
    getSecret: read(getObject('secret')),
    listSecrets: read(listObjects('secret')),
    updateSecret: call((deps, request) => updatePayload(deps, 'secret', request)),
    removeSecret: serialized((deps, request) => removePayload(deps, 'secret', request)),

    createConfig: call(createConfig),
    getConfig: read(getObject('config')),
    listConfigs: read(listObjects('config')),
    updateConfig: call((deps, request) => updatePayload(deps, 'config', request)),
    removeConfig: serialized((deps, request) => removePayload(deps, 'config', request)),

    listCertificates: read(listCertificates),
    renewCertificate: call(renewCertificate),
    removeCertificate: call(removeCertificate),
  } satisfies SomeHandlers
}

function stackHandlers({ call, serialized, read, dryRun, serialize }: Bindings) {
  const uploads = new BundleUploads()
  return {
    locatePaths: dryRun(locatePaths),
    putBundle: call((deps, request) => putBundle(deps, request, uploads)),
    deployStack: (request, caller) =>
      serialize((request.dryRun ? dryRun : call)(deployStack), request, caller),
    planPromotion: read(planPromotion),
    listStackRevisions: read(listStackRevisions),
    getStackSource: read(getStackSource),
    pinStackRevision: call(pinStackRevision),
    rollBackStack: (request, caller) => {
      const handler = request.withData ? rollBackWithData : rollBackStack
      return serialize((request.dryRun ? dryRun : call)(handler), request, caller)
    },
    cancelRollback: serialized(cancelRollback),
    checkpointStack: serialized(checkpointStack),
    listCheckpoints: read(listCheckpoints),
    removeCheckpoint: serialized(removeCheckpoint),
    // It may wait for a repository, and must not hold up the source's deploys meanwhile.
    cloneStack: (request, caller) => (request.dryRun ? dryRun : call)(cloneStack)(request, caller),
    listStacks: read(listStacks),
    removeStack: serialized(removeStack),
    restartStack: serialized(restartStack),
    stopStack: serialized(stopStack),
    startStack: serialized(startStack),
    purgeLogs: call(purgeLogs),
    backupStack: serialized(backupStack),
    listStackBackups: read(listStackBackups),
    restoreStack: call(restoreStack),

    linkGit: call(linkGit),
    listGitLinks: read(listGitLinks),
    listGitAttempts: read(listGitAttempts),
    copyGitRecords: call(copyGitRecords),
    cancelGit: call(cancelGit),
    getGitLog: read(getGitLog),
    syncGit: call(syncGit),
    pollGit: call(pollGit),
    pauseGit: call(pauseGit),
    resumeGit: call(resumeGit),
    unlinkGit: call(unlinkGit),
  } satisfies SomeHandlers
}

function volumeHandlers({ call, serialized, read, dryRun }: Bindings, shared: SharedDeps) {
  const restore: typeof restoreVolume = (own, request, caller) =>
    (request.setAside ? restoreSetAside : restoreVolume)(own, request, caller)
  return {
    createVolume: call(createVolume),
    listVolumes: read(listVolumes),
    moveVolume: call(moveVolume),
    planVolumeMove: dryRun((own, request: MoveVolumeRequest) =>
      planVolumeChange(own, deps => moveVolume(deps, request)),
    ),
    setVolumeFailover: call(setVolumeFailover),
    failoverVolume: call(failoverVolume),
    backupVolume: call(backupVolume),
    cancelVolumeBackup: call(cancelVolumeBackup),
    removeBackupDestination: call(removeBackupDestination),
    listVolumeBackups: read(listVolumeBackups),
    createBackupTarget: call(createBackupTarget),
    listBackupTargets: read(listBackupTargets),
    removeBackupTarget: call(removeBackupTarget),
    restoreVolume: call(restore),
    planVolumeRestore: dryRun((own, request: RestoreVolumeRequest, caller) =>
      planVolumeChange(own, deps => restore(deps, request, caller)),
    ),
    prepareSeed: call(prepareSeed),
    readSeed: async (request, caller) => {
      await shared.current?.()
      return dryRun(readSeed)(request, caller)
    },
    writeSeed: read(writeSeed),
    cancelVolumeMove: call(cancelVolumeMove),
    acceptData: call(acceptData),
    settleVolume: call(settleVolume),
    removeVolume: serialized(removeVolume),
  } satisfies SomeHandlers
}

function monitoringHandlers({ call, serialized, read }: Bindings, shared: SharedDeps) {
  const watches = new ResourcePool(shared.registry, 'watches')
  const logReaders = new ResourcePool(shared.registry, 'log_subscriptions')
  return {
    listAlerts: read(listAlerts),
    createAlertChannel: serialized(createAlertChannel),
    listAlertChannels: read(listAlertChannels),
    testAlertChannel: read(testAlertChannel),
    removeAlertChannel: call(removeAlertChannel),
    createAlertSilence: call(createAlertSilence),
    removeAlertSilence: call(removeAlertSilence),

    getUsage: read(getUsage),
    getRouteTraffic: read(getRouteTraffic),
    readAccessLog: (request, outlet, caller) => {
      outlet.onEnd(logReaders.acquire())
      readAccessLog(shared, request, outlet, caller)
    },
    listEvents: read((_deps, request, caller) => {
      const { store, clock } = shared
      const principal = store.view(tx => userOf(tx, caller, clock.now()))
      return listEvents(shared, request, principal)
    }),
    watch: (request, outlet) => {
      outlet.onEnd(watches.acquire())
      watch(shared, request, outlet)
    },
    getManagerStatus: call(getManagerStatus),
    listProblems: call(listProblems),
  } satisfies SomeHandlers
}

/** Methods that every manager serves locally from its replica. */
export const LOCAL_METHODS = [
  'copyGitRecords',
  'getManagerStatus',
  'watch',
] as const satisfies readonly (keyof HandlersOf<'Control'>)[]
