// Deploys the earlier revision and starts the stack again when a rollback with data ends.
import type { CheckpointData, Service } from '../../../../proto/index.ts'
import { newId } from '../../../../runtime/random.ts'
import { shortCheckpointId } from '../../../../services/data/checkpoint.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import { isSameSlot } from '../../../../services/task/task.ts'
import { NO_WATCH } from '../../../../services/release/working-revision.ts'
import { transactionFor } from '../../../access/caller-store.ts'
import type { CallerIdentity } from '../../../access/principal.ts'
import type { LoopDeps } from '../../../controller/loop.ts'
import { reclaimKeptVolume } from '../../../state/kept-volume-objects.ts'
import type { Tx } from '../../../state/store/types.ts'
import type { Restoring } from '../../../data/checkpoints/restore.ts'
import { servicesOf } from '../../../revisions/stacks.ts'
import type { ApplyBackupSettings } from '../data/backup-settings.ts'
import { deployInto } from '../deploy.ts'
import { declaredAt } from '../history/revisions.ts'
import { startServices } from '../lifecycle/stop.ts'

/**
 * Runs in the transaction that commits a rollback.
 * @returns the number of the stack's new revision, or 0
 * @throws StatusError if the code cannot be restored
 */
export type RestoreCode = (tx: Tx, restoring: Restoring) => number

export function codeRestorer(
  { clock, random }: LoopDeps,
  settingsFor: (caller: CallerIdentity, nowMs: number) => ApplyBackupSettings,
): RestoreCode {
  /** Uses the current permissions of the user who began the rollback. */
  const deploy = (tx: Tx, { stack, checkpoint, restore }: Restoring): number => {
    const { credentialId, revision, author, force } = restore
    const caller = credentialId === '' ? {} : { person: { credentialId } }
    const message =
      restore.message ||
      `rollback to revision ${revision} with the data of checkpoint ${shortCheckpointId(checkpoint.id)}`
    const about = { nowMs: clock.now(), author, message }
    const declared = {
      ...declaredAt(tx, nameOf(stack), revision, () => newId(random), about),
      restoredCheckpointId: checkpoint.id,
      force,
    }
    const settings = settingsFor(caller, about.nowMs)
    return deployInto(transactionFor(tx, clock, caller), declared, settings).revision
  }
  return (tx, restoring) => {
    const name = nameOf(restoring.stack)
    const { revision, targets } = restoring.restore
    const created = revision ? deploy(tx, restoring) : 0
    startServices(tx, name, clock.now())
    for (const service of servicesOf(tx, name)) {
      // The anonymous volumes of a service that the revision lacks stay set aside.
      const own = targets.filter(each => each.service === nameOf(service))
      tx.update('service', { ...withAnonymousVolumes(service, own), ...NO_WATCH })
      for (const { volume, slot } of own) reclaimKeptVolume(tx, volume, slot)
    }
    return created
  }
}

/** Starts a stack that was stopped only for its rollback. */
export function resumeStack(tx: Tx, { stack, restore }: Restoring, nowMs: number): void {
  const name = nameOf(stack)
  if (!restore.wasStopped) startServices(tx, name, nowMs)
}

/** A service that the failed release had removed is new, and has no record of its volumes. */
export function withAnonymousVolumes(service: Service, own: readonly CheckpointData[]): Service {
  if (own.length === 0) return service
  let slots = service.keptVolumes?.slots ?? []
  for (const { slot, nodeId, target, volume } of own) {
    const known = slots.find(each => isSameSlot(each, { slot, nodeId }))
    const volumes = { ...known?.volumes, [target]: volume }
    slots = [
      ...slots.filter(each => each !== known),
      { slot, nodeId, volumes, predatesRenewal: false },
    ]
  }
  return { ...service, keptVolumes: { slots, renewal: 0 } }
}
