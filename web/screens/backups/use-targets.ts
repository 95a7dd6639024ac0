import type { BackupTarget } from '../../../proto/index.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { control } from '../../live/call.ts'
import { may } from '../../live/permissions.ts'
import { type QueryState, useQuery } from '../../live/query.ts'
import { cluster, tables } from '../../live/store.ts'

/** Lists the backup targets, which are part of the cluster object but hidden in the change stream. */
export function useTargets(): QueryState<readonly BackupTarget[]> {
  const list = async () => (may('cluster') ? (await control.listBackupTargets({})).targets : [])
  return useQuery(list, [cluster.value?.meta?.version])
}

export function secretOfTarget({ secretId }: BackupTarget): string {
  const secret = tables.secret.value.get(secretId)
  return secret ? nameOf(secret) : secretId
}
