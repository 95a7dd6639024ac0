// Applies the backup and failover settings of a stack's volumes during a deploy. A deploy only
// removes settings that an earlier deploy of the same stack applied. It never removes settings that
// were configured manually with a command.
import { make } from '../../../../proto/codec.ts'
import {
  type DeclaredVolume,
  type ServiceSpec,
  StackChange,
  type StackStep,
  v1,
  type Volume,
  type VolumeBackup,
} from '../../../../proto/index.ts'
import { equal } from '../../../../runtime/equal.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { serviceVolumes } from '../../../../services/data/selections.ts'
import { specName } from '../../../../services/kinds/object-names.ts'
import { describePolicy, policyOf } from '../../../../services/backup/volume-policy.ts'
import { isRemote } from '../../../../services/data/volume-driver.ts'
import {
  backupsOf,
  findDestination,
  isStackOnly,
  mapBackups,
  narrowedTo,
  withDestinations,
} from '../../../../services/backup/destinations.ts'
import { withPolicyDefaults, requireWorkingFailover } from '../../../relocation/failover/policy.ts'
import { ownerOf } from '../../../state/owner.ts'
import { foldName, nameOf } from '../../../state/store/kinds.ts'
import type { ReadTx, Tx } from '../../../state/store/types.ts'
import {
  removedSchedules,
  requireValidDestinations,
} from '../../../data/volumes/backup/destinations.ts'
import { failoverBackup } from '../../../relocation/failover/backups.ts'
import { withOwnSettings } from '../../../../services/backup/stack-backup.ts'

/**
 * Applies the settings to a volume that is narrowed to one destination. If they change, checks that
 * the caller is authorized.
 * @throws StatusError in the same cases as the `volume backup` command
 */
export type ApplyBackupSettings = (
  tx: ReadTx,
  volume: Volume,
  settings: VolumeBackup,
  isRollback?: boolean,
) => VolumeBackup

export interface VolumeDeploy {
  readonly stack: string
  /** The ID to use if the volume is created. */
  readonly newId: string
  readonly applySettings: ApplyBackupSettings
}

/** @returns undefined if the stack declares no settings for the volume and has never applied any */
export function deployVolume(
  tx: Tx,
  declared: DeclaredVolume,
  { stack, newId, applySettings }: VolumeDeploy,
): StackStep | undefined {
  const { spec, backup, failover } = declared
  const name = specName(spec)
  const [stored] = tx.byName('volume', name)
  const step = (change: StackChange, details: readonly string[] = []): StackStep =>
    make(v1.StackStep, { kind: 'volume', change, name, details })
  if (!backup && !failover) {
    if (stored?.policyStack !== stack || !(policyOf(stored).backup || stored.failover))
      return undefined
    return step(StackChange.CHANGE, describeBackupChange(stored, endPolicy(tx, stored)))
  }
  if (!backup || backupsOf(declared).some(({ everyMs }) => everyMs === 0))
    throw new StatusError('InvalidArgument', `volume ${name}: x-skein requires scheduled backups`)
  if (isRemote(spec?.driver ?? '', spec?.options ?? {}))
    throw new StatusError(
      'InvalidArgument',
      `volume ${name}: cannot be backed up because its data is not stored on a node`,
    )
  if (stored) requireOwnVolume(tx, stored, stack)
  else tx.create('volume', { ...make(v1.Volume, { id: newId }), spec })
  // This write makes authorization reject the caller before an error can reveal the settings.
  if (stored && stored.policyStack !== stack) tx.update('volume', stored)
  const before = stored ?? tx.resolve('volume', newId)
  const scheduled = { ...withDeclared(tx, before, declared, applySettings), policyStack: stack }
  const after = {
    ...scheduled,
    failover: failover && withPolicyDefaults(failover, failoverBackup(tx, scheduled)),
  }
  requireWorkingFailover(tx, after)
  if (equal(before, after)) return step(StackChange.KEEP)
  tx.update('volume', after)
  return step(stored ? StackChange.CHANGE : StackChange.ADD, describeBackupChange(before, after))
}

/** Returns the volume with the declared destinations and those that commands have added. */
export function withDeclared(
  tx: ReadTx,
  volume: Volume,
  declared: Pick<DeclaredVolume, 'backup' | 'otherBackups'>,
  applySettings: ApplyBackupSettings,
): Volume {
  const matches = backupsOf(declared).map(({ repository }) => findDestination(volume, repository))
  const undeclared = backupsOf(volume).filter(each => !matches.includes(each))
  const isFirstPolicy = volume.policyStack === ''
  const kept = undeclared.filter(({ manual, everyMs }) => manual || (isFirstPolicy && everyMs > 0))
  const replaced = undeclared.filter(each => !kept.includes(each))
  const applied = backupsOf(declared).map((settings, at) => {
    // A replacement takes over the queued requests and the known repository IDs.
    const stored = matches[at] ?? replaced.shift()
    return applySettings(tx, narrowedTo(volume, stored ? asDeclared(stored) : null), settings)
  })
  const after = withDestinations(volume, [
    ...applied,
    ...kept.map(each => ({ ...each, manual: true })),
  ])
  requireValidDestinations(after)
  return after
}

function asDeclared(stored: VolumeBackup): VolumeBackup {
  const { manual: _, ...backup } = stored
  return withOwnSettings(backup)
}

/** Describes all schedules that apply after the deploy, and those that it removes. */
export function describeBackupChange(before: Volume, after: Volume): readonly string[] {
  return [
    ...describePolicy(
      policyOf(mapBackups(after, each => (isStackOnly(each) ? each : asDeclared(each)))),
    ),
    ...removedSchedules(before, after).map(name => `no more backups to ${name}`),
  ]
}

export function volumesWithPolicy(tx: ReadTx, stack: string): readonly Volume[] {
  return tx.list('volume').filter(({ policyStack }) => policyStack === stack)
}

export function volumesOfDeploy(
  tx: ReadTx,
  stack: string,
  specs: readonly ServiceSpec[],
): readonly Volume[] {
  const mounted = new Set(specs.flatMap(serviceVolumes))
  return tx
    .list('volume')
    .filter(each => each.policyStack === stack || mounted.has(nameOf('volume', each)))
}

/** Disables the declared schedules and failover. Existing backups can still be restored. */
export function endPolicy(tx: Tx, volume: Volume): Volume {
  const ended = mapBackups(volume, backup => (backup.manual ? backup : { ...backup, everyMs: 0 }))
  const after = { ...ended, failover: null, policyStack: '' }
  tx.update('volume', after)
  return after
}

/**
 * Throws if the volume belongs to another stack. A volume created outside any stack is recorded as
 * its own owner.
 */
function requireOwnVolume(tx: ReadTx, volume: Volume, stack: string): void {
  const name = nameOf('volume', volume)
  const owner = volume.policyStack || ownerOf(tx, 'volume', volume)
  if (![stack, name].map(foldName).includes(foldName(owner)))
    throw new StatusError(
      'AlreadyExists',
      `volume ${name}: belongs to another stack, which manages its backup settings`,
    )
}
