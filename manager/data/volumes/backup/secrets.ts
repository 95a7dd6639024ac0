import type { VolumeBackup } from '../../../../proto/index.ts'
import { nameOf } from '../../../state/store/kinds.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { backupsOf } from '../../../../services/backup/destinations.ts'

/**
 * Returns the IDs of the secrets that backups need, each mapped to a description such as "the
 * backups of volume db". A volume needs its secret to list and restore backups even if it has no
 * schedule.
 */
export function backupSecrets(tx: ReadTx): ReadonlyMap<string, string> {
  const users = new Map<string, string>()
  const add = (names: readonly string[], user: string): void => {
    for (const name of names.filter(name => name !== ''))
      for (const { id } of tx.byName('secret', name)) users.set(id, user)
  }
  for (const volume of tx.list('volume')) {
    const { move } = volume
    const name = nameOf('volume', volume)
    if (move?.restore) add([move.restore.secret], `the restore of volume ${name}`)
    for (const backup of backupsOf(volume))
      add([backup.secret, ...extraSecrets(backup)], `the backups of volume ${name}`)
  }
  for (const stack of tx.list('stack'))
    for (const { secret } of stack.backupSettings ? backupsOf(stack.backupSettings) : [])
      add([secret], `the backups of stack ${nameOf('stack', stack)}`)
  for (const { backup, backupTargets } of tx.list('cluster')) {
    if (backup && isActive(backup))
      add([backup.secret, ...extraSecrets(backup)], 'the backups of the cluster')
    for (const { name, secretId } of backupTargets) users.set(secretId, `backup target ${name}`)
  }
  return users
}

function isActive({ everyMs, runId, requests }: VolumeBackup): boolean {
  return everyMs > 0 || runId !== '' || requests.some(({ ended }) => !ended)
}

function extraSecrets({ requests }: VolumeBackup): readonly string[] {
  return requests.flatMap(({ ended, extra }) => (extra && !ended ? [extra.secret] : []))
}
