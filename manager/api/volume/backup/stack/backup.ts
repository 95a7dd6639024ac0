import { make } from '../../../../../proto/codec.ts'
import {
  type BackupStackRequest,
  type BackupStackResponse,
  type Stack,
  v1,
  type Volume,
  type VolumeBackup,
} from '../../../../../proto/index.ts'
import type { Caller } from '../../../../../proto/service.ts'
import { failedPrecondition, StatusError } from '../../../../../runtime/errors.ts'
import { newId } from '../../../../../runtime/random.ts'
import { authorizedSettings } from '../../../../data/volumes/backup/authorized-settings.ts'
import { redact } from '../../../../../services/kinds/redact.ts'
import {
  backupsOf,
  defaultBackup,
  destinationName,
  destinationNames,
  findDestination,
  requireDestination,
  withDestinations,
} from '../../../../../services/backup/destinations.ts'
import { nameOf } from '../../../../../services/kinds/object-names.ts'
import { settingsVolume, withBackupSettings } from '../../../../../services/backup/stack-backup.ts'
import { volumePasswordWarnings } from '../../../../access/backup-password.ts'
import { type Principal, userOf } from '../../../../access/principal.ts'
import {
  requireBackupsEnabled,
  resolveRepository,
} from '../../../../data/volumes/backup/repository.ts'
import { requireOwnPassword } from '../../../../data/volumes/backup/default-password.ts'
import { enqueueBackup } from '../../../../data/volumes/backup/requests.ts'
import { updateRun } from '../../../../data/volumes/backup/set.ts'
import { specifiedSettings, withSettings } from '../../../../data/volumes/backup/settings.ts'
import { stackMembers, withStackRun } from '../../../../data/volumes/backup/stack-set.ts'
import type { ReadTx, Tx } from '../../../../state/store/types.ts'
import {
  backedUpData,
  holderRisks,
  omissionWarnings,
} from '../../../../workloads/stack/backup/data.ts'
import { storeBackupSettings } from '../../../../workloads/stack/backup/deploy.ts'
import { updateMembers } from '../../../../workloads/stack/backup/members.ts'
import type { ControlDeps } from '../../../deps.ts'
import { requireUsableSecret } from '../../../../data/volumes/backup/access.ts'
import { withRequested } from '../destinations.ts'
import { passwordWarnings } from '../warnings.ts'
import { requireStack } from './list.ts'

/**
 * Stores the stack's backup settings and backs it up now, or removes a destination.
 * @throws StatusError FailedPrecondition if there is nothing to back up, now or on a schedule
 */
export function backupStack(
  { store, clock, random }: ControlDeps,
  request: BackupStackRequest,
  caller: Caller,
): Promise<BackupStackResponse> {
  const [id, nowMs] = [newId(random), clock.now()]
  return store.update(tx => {
    requireBackupsEnabled(tx)
    const stack = requireStack(tx, request.name)
    const name = nameOf(stack)
    const removed = request.settings ? undefined : request.update?.destination
    if (removed !== undefined) return removeDestination(tx, stack, removed, nowMs)
    const user = userOf(tx, caller, nowMs)
    const { settings, backup, warnings } = requestedSettings(tx, user, stack, request, nowMs)
    const exclude = request.exclude.length > 0 ? request.exclude : stack.backupSettings?.exclude
    const after = withBackupSettings(stack, settings, (exclude ?? []).filter(Boolean))
    storeBackupSettings(tx, after)
    updateMembers(tx, name, nowMs)
    const members = stackMembers(tx, name, destinationName(settings, backup))
    const data = backedUpData(tx, after)
    const omissions = omissionWarnings(after, data.omitted)
    const unknown = request.exclude.find(each => each !== '' && !data.omitted.has(each))
    if (unknown !== undefined)
      throw new StatusError(
        'NotFound',
        `stack ${name} has no data named ${unknown.slice(0, 200)} to exclude (it has: ${data.volumes.map(each => each.name).join(', ') || 'none'})`,
      )
    const empty = `stack ${name} has no local data to back up yet`
    if (members.length === 0 && backup.everyMs === 0)
      throw failedPrecondition([empty, ...omissions].join('\n'))
    const newRepository = request.update?.newRepository ?? false
    const runIds = members.map((member, at) => {
      const queued = enqueueBackup(
        member.backup,
        { id: `${id}-${at}`, extra: null, newRepository },
        nowMs,
      )
      updateRun(tx, member, () => withStackRun(queued.backup, queued.runId))
      return queued.runId
    })
    return {
      volumes: members.map(member => redact('volume', tx.get('volume', member.id) ?? member)),
      runIds,
      warnings: [
        ...warnings,
        ...omissions,
        ...holderRisks(tx, after, data),
        ...(members.length === 0 ? [empty] : []),
      ],
    }
  })
}

/** @returns the stack's new settings (see settingsVolume()), and the destination to back up to */
function requestedSettings(
  tx: ReadTx,
  user: Principal | undefined,
  stack: Stack,
  request: BackupStackRequest,
  nowMs: number,
): { settings: Volume; backup: VolumeBackup; warnings: readonly string[] } {
  const before = settingsVolume(stack)
  const stored = requestedDestination(before, request)
  // Replacing a destination is not a one-off backup, because the request has an interval.
  const { settings } = authorizedSettings(tx, user, before, stored, request)
  const { environment } = resolveRepository(tx, settings, nameOf(stack))
  requireUsableSecret(tx, before, stored, settings)
  requireOwnPassword(tx, before, stored, settings)
  const backup = withSettings(stored, settings, nowMs)
  const isNew = settings.repository !== stored.repository || settings.secret !== stored.secret
  const hasOwnPassword = isNew && /^(\/|\w+:)/.test(settings.repository)
  return {
    settings: withRequested(before, stored, backup),
    backup,
    warnings: [
      ...volumePasswordWarnings(tx, settings.secret),
      ...(hasOwnPassword ? passwordWarnings(environment) : []),
    ],
  }
}

function requestedDestination(settings: Volume, request: BackupStackRequest): VolumeBackup {
  const replaced = request.update?.destination
  if (replaced !== undefined) return requireDestination(settings, replaced)
  const { repository, ...others } = specifiedSettings(request)
  if (repository !== undefined)
    return (
      findDestination(settings, repository) ?? make(v1.VolumeBackup, { pause: true, manual: true })
    )
  const [name, usual] = [nameOf(settings), defaultBackup(settings)]
  if (!usual)
    throw failedPrecondition(
      `stack ${name} has no backup destination; set one with: skein stack backup ${name} --to …`,
    )
  if (settings.otherBackups.length === 0 || Object.keys(others).length === 0) return usual
  throw new StatusError(
    'InvalidArgument',
    `stack ${name} has several backup destinations (${destinationNames(settings).join(', ')}); specify the one to change with --to`,
  )
}

function removeDestination(
  tx: Tx,
  stack: Stack,
  destination: string,
  nowMs: number,
): BackupStackResponse {
  const before = settingsVolume(stack)
  const removed = requireDestination(before, destination)
  const rest = backupsOf(before).filter(each => each !== removed)
  const exclude = stack.backupSettings?.exclude ?? []
  tx.update('stack', withBackupSettings(stack, withDestinations(before, rest), exclude))
  updateMembers(tx, nameOf(stack), nowMs)
  const note =
    'the next deploy adds this destination again, unless you remove it from the Compose file'
  return { volumes: [], runIds: [], warnings: removed.manual ? [] : [note] }
}
