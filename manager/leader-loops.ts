import { Addresses } from './allocator/addresses.ts'
import { Allocator } from './allocator/allocator.ts'
import { rootRotation } from './nodes/ca/rotation-loop.ts'
import { certificateKeeper } from './certificates/loop.ts'
import { containerReconciler } from './workloads/containers/loop.ts'
import { recreateContainer } from './workloads/containers/recreate.ts'
import { Dispatcher } from './nodes/dispatcher/dispatcher.ts'
import { staleHostWatcher } from './nodes/dispatcher/stale-hosts.ts'
import { networkEncryption } from './workloads/networks/encryption.ts'
import { drainFinisher } from './workloads/drain/loop.ts'
import { floatingAssigner } from './nodes/floating/loop.ts'
import { volumeFailovers } from './relocation/failover/loop.ts'
import { failoverEvaluator } from './relocation/failover/readiness-loop.ts'
import { type LeaderDeps, type LeaderLoop, loopDeps } from './controller/loop.ts'
import { nodeEnforcer } from './workloads/orchestrator/enforcer.ts'
import { Orchestrator } from './workloads/orchestrator/orchestrator.ts'
import { reaper } from './workloads/orchestrator/reaper.ts'
import { withdrawal } from './workloads/orchestrator/withdrawal.ts'
import { directoryVolumes } from './workloads/stack/paths/loop.ts'
import { dataMarker } from './data/marks/loop.ts'
import { setAsideLoop } from './data/volumes/set-aside/loop.ts'
import { pathSurveyor } from './data/paths/loop.ts'
import { rebalancer } from './workloads/rebalance/loop.ts'
import { stackReconciler } from './workloads/stack/lifecycle/reconciler.ts'
import { checkpointLoop } from './data/checkpoints/loop.ts'
import { checkpointTransfers } from './data/checkpoints/transfers.ts'
import { withServiceRestores } from './upgrade/service-restores.ts'
import { codeRestorer } from './workloads/stack/undo/finish.ts'
import { cloneLoop } from './workloads/stack/clone/loop.ts'
import { rollbackOperations } from './workloads/stack/undo/operation.ts'
import { deployOutcomes } from './workloads/stack/outcome/loop.ts'
import { declaredSettings } from './workloads/stack/backup/declared-settings.ts'
import { rollouts } from './workloads/rollout/loop.ts'
import { revisionWatch } from './workloads/rollout/watch/loop.ts'
import { scheduleReconciler } from './workloads/job-starts/loop.ts'
import { Scheduler } from './scheduler/scheduler.ts'
import { timekeeper } from './controller/timekeeper.ts'
import { backupHolders } from './data/volumes/holders/loop.ts'
import { type BackupQueue, volumeBackups } from './data/volumes/backup/loop.ts'
import { leftoverCleaner } from './data/volumes/move/leftovers.ts'
import { oldCopyCleaner } from './data/volumes/move/old-copies.ts'
import { seedReverts } from './data/volumes/seed/revert-loop.ts'
import { dataOperationLoop } from './data/operation/loop.ts'
import { volumeInventory } from './data/volumes/inventory.ts'
import type { OpenStream } from './nodes/dispatcher/streams.ts'
import { type OneOffCleaner, oneOffCleaner } from './workloads/one-off/loop.ts'
import { autoscaler } from './workloads/autoscale/loop.ts'
import { isDrill } from '../services/node/drill.ts'
import { groupHealth } from './workloads/group-health/loop.ts'
import { slotDataMover } from './relocation/slot-data/loop.ts'
import { recordReplacedData } from './workloads/stack/backup/replaced.ts'
import { awaitsStackData } from './workloads/stack/backup/unstarted.ts'
import { keptVolumeRecorder } from './relocation/slot-data/records.ts'
import { fileCopyChecker } from './workloads/containers/file-copies.ts'
import { stackBackupMembers } from './workloads/stack/backup/members.ts'

/**
 * Creates all of the leader's control loops, in start order. Stop them in reverse order. Stopped
 * loops can be restarted.
 */
export function leaderLoops(given: LeaderDeps): {
  readonly loops: readonly LeaderLoop[]
  readonly dispatcher: Dispatcher
  readonly addresses: Addresses
  readonly oneOffs: OneOffCleaner
  readonly backups: BackupQueue
} {
  const deps = loopDeps(given)
  const addresses = new Addresses(deps.store)
  const dispatcher = new Dispatcher(deps, given.store)
  const openStream: OpenStream = (nodeId, request) => dispatcher.openStream(nodeId, request)
  const nodeDeps = { ...deps, openStream }
  const { loop: schedulerLoop, placer } = new Scheduler(deps, addresses)
  const oneOffs = oneOffCleaner(deps)
  const { loop: backupLoop, queue: backups } = volumeBackups(nodeDeps, awaitsStackData)
  const restoreCode = withServiceRestores(deps.clock, codeRestorer(deps, declaredSettings))
  const checkpoints = checkpointLoop(nodeDeps)
  const dataOperations = dataOperationLoop(
    { ...nodeDeps, remake: recreateContainer, recordReplaced: recordReplacedData },
    tx => rollbackOperations({ ...nodeDeps, restoreCode }, tx),
  )
  const unlessDrill = (loop: LeaderLoop) => (deps.store.view(isDrill) ? [] : [loop])
  return {
    loops: [
      addresses,
      timekeeper(deps),
      dispatcher,
      staleHostWatcher(deps),
      ...unlessDrill(scheduleReconciler(deps)),
      new Orchestrator(deps, dispatcher, addresses, placer),
      containerReconciler(deps),
      new Allocator(deps, addresses).loop,
      schedulerLoop,
      nodeEnforcer(deps),
      withdrawal(deps, dispatcher),
      reaper(deps),
      rebalancer(deps),
      rollouts(nodeDeps),
      revisionWatch(nodeDeps),
      autoscaler(nodeDeps),
      oneOffs,
      stackReconciler(nodeDeps),
      deployOutcomes(deps, declaredSettings),
      checkpoints.loop,
      cloneLoop({ ...nodeDeps, settingsFor: declaredSettings }),
      setAsideLoop(nodeDeps),
      checkpointTransfers(nodeDeps),
      volumeInventory(nodeDeps, checkpoints.onListed),
      pathSurveyor(nodeDeps),
      fileCopyChecker(nodeDeps),
      directoryVolumes(nodeDeps),
      dataMarker(nodeDeps),
      groupHealth(deps),
      rootRotation(deps),
      networkEncryption(deps),
      ...unlessDrill(floatingAssigner(deps)),
      certificateKeeper(deps),
      dataOperations,
      drainFinisher(deps),
      slotDataMover(nodeDeps, addresses),
      keptVolumeRecorder(nodeDeps),
      leftoverCleaner(nodeDeps),
      oldCopyCleaner(nodeDeps),
      seedReverts(nodeDeps),
      ...unlessDrill(backupLoop),
      stackBackupMembers(deps),
      backupHolders(nodeDeps, awaitsStackData),
      volumeFailovers(deps),
      failoverEvaluator(deps),
    ],
    dispatcher,
    addresses,
    oneOffs,
    backups,
  }
}
