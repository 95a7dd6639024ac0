// The facts about a volume that several pages show.
import { Fragment } from 'preact'
import { NodeState, type Volume, type VolumeUsers } from '../../../proto/index.ts'
import { type VolumeDiskUsage, volumeSizesOf } from '../../../services/docker/volume-sizes.ts'
import { capitalize } from '../../../services/kinds/enum-names.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { setAsideFrom } from '../../../services/data/set-aside.ts'
import { apiRequest, control } from '../../live/call.ts'
import { may } from '../../live/permissions.ts'
import { usePoll } from '../../live/poll.ts'
import { type QueryState, useQuery } from '../../live/query.ts'
import { nodeNameOf, services, tables } from '../../live/store.ts'
import { titled } from '../../live/volume-titles.ts'
import { size } from '../../model/text.ts'
import { volumeTitle } from '../../../services/data/volume-title.ts'
import { NameLink } from '../../parts/name.tsx'
import { Status } from '../../parts/shape.tsx'
import { UsedBy } from '../../parts/used-by.tsx'

const USERS_PAUSE_MS = 5_000

export interface VolumeDetails {
  /** The users of each mounted volume, by volume ID. */
  readonly users: Pick<QueryState<ReadonlyMap<string, VolumeUsers>>, 'data' | 'error'>
  /** The size of each volume, by name. */
  readonly sizes: QueryState<ReadonlyMap<string, number>>
}

/** Fetches what the change stream omits. Sizes are not polled, because engines scan every file. */
export function useVolumeDetails(hasSizes = true): VolumeDetails {
  const users = usePoll(
    async () =>
      new Map(
        (await control.listVolumes({})).users.map(each => [
          each.volumeId,
          { ...each, services: [...new Set(each.services.map(serviceName))] },
        ]),
      ),
    () => USERS_PAUSE_MS,
  )
  const settled = [...tables.volume.value.values()].filter(
    ({ copies, move }) => copies.length > 0 && !move,
  )
  const measure = async () =>
    volumeSizesOf(
      hasSizes && may('view')
        ? await apiRequest<VolumeDiskUsage>('GET', '/api/docker/system/df?type=volume')
        : {},
    )
  return { users, sizes: useQuery(measure, [settled.length]) }
}

/** The user of an anonymous volume is listed as a task, such as `shop_db.1`. */
function serviceName(user: string): string {
  return services.value.some(({ name }) => name === user) ? user : user.replace(/\.[^.]*$/, '')
}

interface DetailProps {
  readonly volume: Volume
  readonly details: VolumeDetails
}

export function DetailErrors({ details: { users, sizes } }: Pick<DetailProps, 'details'>) {
  return (
    <>
      {users.error !== '' && (
        <p class="error">Failed to list the users of volumes: {users.error}</p>
      )}
      {sizes.error !== '' && <p class="error">Failed to measure volumes: {sizes.error}</p>}
    </>
  )
}

export const isUnused = (volume: Volume, { users }: VolumeDetails): boolean =>
  users.data?.has(volume.id) === false

export function VolumeUsedBy({ volume, details: { users } }: DetailProps) {
  if (!users.data) return <span class="soft">…</span>
  const own = users.data.get(volume.id)
  return <UsedBy services={own?.services ?? []} containers={own?.containers ?? []} />
}

/** The size of set-aside data is recorded, so it is known even if no engine has measured it. */
export const sizeOf = (volume: Volume, { sizes }: VolumeDetails): number | undefined =>
  volume.setAside?.bytes ?? sizes.data?.get(nameOf(volume))

export function VolumeSize({ volume, details }: DetailProps) {
  const bytes = sizeOf(volume, details)
  if (bytes !== undefined) return <>{size(bytes)}</>
  return <span class="soft">{details.sizes.isBusy ? '…' : '–'}</span>
}

/** Whether every node that has the volume's data is down or has been removed. */
export function isNodeLost({ copies }: Volume): boolean {
  const isLost = (nodeId: string): boolean => {
    const node = tables.node.value.get(nodeId)
    return !node || node.status?.state === NodeState.DOWN
  }
  const claimed = copies.filter(({ unclaimed }) => !unclaimed)
  const homes = claimed.length > 0 ? claimed : copies
  return homes.length > 0 && homes.every(({ nodeId }) => isLost(nodeId))
}

export const titleOf = (volume: Volume): string =>
  volumeTitle(volume, tables.service.value.values())

export function VolumeLink({ volume }: { readonly volume: Volume }) {
  const title = titleOf(volume)
  const original = setAsideFrom(volume)
  // A name that is also an ID would open the volume with that ID.
  const reference = tables.volume.value.has(nameOf(volume)) ? volume.id : nameOf(volume)
  return (
    <>
      <NameLink href={`#/volumes/${encodeURIComponent(reference)}`} name={title} />
      {title !== nameOf(volume) && (
        <div class="soft">Anonymous volume {nameOf(volume).slice(0, 12)}</div>
      )}
      {original && title === nameOf(volume) && (
        <div class="soft">Previous data of {titled(original)}</div>
      )}
      {volume.setAside?.reason && <div class="soft">{capitalize(volume.setAside.reason)}</div>}
    </>
  )
}

export function VolumeNodes({ volume: { copies } }: { readonly volume: Volume }) {
  if (copies.length === 0) return <span class="soft">No data yet</span>
  return (
    <>
      {[...new Set(copies.map(({ nodeId }) => nodeId))].map((id, at) => (
        <Fragment key={id}>
          {at > 0 && ', '}
          {nodeNameOf(id) === '' ? (
            'a removed node'
          ) : (
            <a href={`#/nodes/${id}`}>{nodeNameOf(id)}</a>
          )}
        </Fragment>
      ))}
    </>
  )
}

/** Shows a running move or restore, or the last one if it failed. */
export function MoveStatus({ volume: { move, lastMove } }: { readonly volume: Volume }) {
  if (!move) {
    if (!lastMove?.error) return null
    return (
      <p class="soft">
        The last {lastMove.restored ? 'restore' : 'move'} did not finish: {lastMove.error}
      </p>
    )
  }
  const { error, restore, toNodeId, copiedBytes, totalBytes } = move
  const node = nodeNameOf(toNodeId)
  const progress = totalBytes > 0 ? `, ${size(copiedBytes)} of ${size(totalBytes)}` : ''
  return (
    <div>
      {error === '' ? (
        <Status
          look="starting"
          text={`${restore ? 'Restoring on' : 'Moving to'} ${node}${progress}`}
        />
      ) : (
        <Status look="failed" text={`Restore failed: ${error}`} />
      )}
    </div>
  )
}
