import type { VolumeSnapshot } from '../../../proto/index.ts'
import { hasMixedData } from '../../../services/backup/data-identity.ts'
import type { QueryState } from '../../live/query.ts'
import { now } from '../../live/store.ts'
import { ago, exactTime } from '../../model/time.ts'
import type { Binding } from '../../parts/binding.ts'
import { SelectInput } from '../../parts/inputs.tsx'
import { SHORT_SNAPSHOT, snapshotFlaws } from './results.tsx'

/** Loading is slow, because a node reads the list from the repository. */
export function SnapshotChoice({
  query: { data, error },
  label = 'Backup',
  unselected = 'Latest',
  value,
  change,
}: Binding<string> & {
  readonly label?: string
  /** What choosing no backup means. */
  readonly unselected?: string
  readonly query: QueryState<{ readonly backups: readonly VolumeSnapshot[] }>
}) {
  const isMixed = hasMixedData(data?.backups ?? [])
  const listed = (data?.backups ?? []).map(snapshot => {
    const { id, atMs, dataId = 'unknown' } = snapshot
    const ofData = isMixed ? [`data: ${dataId.slice(0, SHORT_SNAPSHOT)}`] : []
    const notes = [id.slice(0, SHORT_SNAPSHOT), ...ofData, ...snapshotFlaws(snapshot)]
    return [id, `${exactTime(atMs)}, ${ago(atMs, now.value)} (${notes.join('; ')})`] as const
  })
  const isListed = value === '' || listed.some(([id]) => id === value)
  const pending = isListed ? [] : [[value, value.slice(0, SHORT_SNAPSHOT)] as const]
  return (
    <SelectInput
      label={label}
      hint={error !== '' ? `Failed to list the backups: ${error}` : data ? '' : 'Loading backups…'}
      value={value}
      options={[['', unselected], ...pending, ...listed]}
      change={change}
    />
  )
}
