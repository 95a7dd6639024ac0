import type { VolumeSnapshot } from '../../proto/index.ts'
import { timestamp } from '../../services/docker/json.ts'
import { ago } from '../output/ago.ts'
import { type ListField, type ListOptions, renderList } from '../output/list.ts'
import { hasMixedData } from '../../services/backup/data-identity.ts'

export const SHORT_SNAPSHOT_ID = 8

/** Formats the backups in a repository as a list. */
export function snapshotList(
  backups: readonly VolumeSnapshot[],
  options: ListOptions & { readonly trunc: boolean },
  nowMs: number,
): string {
  const fields: readonly ListField<VolumeSnapshot>[] = [
    {
      name: 'ID',
      header: 'SNAPSHOT',
      value: ({ id }) => (options.trunc ? id.slice(0, SHORT_SNAPSHOT_ID) : id),
    },
    { name: 'CreatedAt', header: 'CREATED', value: ({ atMs }) => timestamp(atMs) },
    { name: 'Age', value: ({ atMs }) => ago(atMs, nowMs) },
    {
      name: 'Data',
      value: ({ dataId = '' }) => dataId,
      inTable: ({ dataId }) => dataId || 'unknown',
      hidden: !hasMixedData(backups),
    },
    {
      name: 'Lacks',
      value: ({ lacks = '' }) => lacks,
      hidden: !backups.some(({ lacks }) => lacks),
    },
    {
      name: 'Warning',
      value: ({ torn }) => (torn ? 'may be inconsistent' : ''),
      hidden: !backups.some(({ torn }) => torn),
    },
  ]
  return renderList(backups, fields, options)
}
