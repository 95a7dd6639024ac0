import { type AcceptDataRequest, type HostPath, v1, type Volume } from '../../../proto/index.ts'
import { failedPrecondition, StatusError } from '../../../runtime/errors.ts'
import { newId } from '../../../runtime/random.ts'
import { boundDirectory, directoryOn } from '../../../services/data/bound-volume.ts'
import { normalPath } from '../../../services/data/host-path.ts'
import { nameOf, nodeNameOf } from '../../../services/kinds/object-names.ts'
import { lastSuccessMs } from '../../../services/backup/destinations.ts'
import { checkDirectories } from '../../data/marks/replaced.ts'
import { marksExcept } from '../../data/volumes/marks.ts'
import type { ReadTx, Tx } from '../../state/store/types.ts'
import type { ControlDeps } from '../deps.ts'
import { withOtherData } from '../../data/volumes/identity.ts'
import { lostSlotHint } from '../../data/lost/slot-data.ts'

/**
 * Stops waiting for missing data, so that tasks use whatever is in its place. No file is changed.
 * @throws StatusError NotFound, or FailedPrecondition unless the request identifies exactly one
 * node on which the data is missing
 */
export async function acceptData(
  deps: ControlDeps,
  request: AcceptDataRequest,
): Promise<{ warnings: string[] }> {
  const { store, random } = deps
  // The user may have replaced the directory since its last check.
  await checkDirectories(
    deps,
    store.view(tx =>
      request.id.startsWith('/')
        ? volumesAt(tx, normalPath(request.id))
        : [tx.resolve('volume', request.id)],
    ),
  )
  const dataId = newId(random)
  const warnings = await store.update(tx => {
    const { nodeId, volumes, path } = request.id.startsWith('/')
      ? missingPath(tx, request)
      : missingVolume(tx, request)
    for (const volume of volumes) {
      if (volume.move)
        throw failedPrecondition(
          `volume ${nameOf(volume)} is being moved or restored; wait for that to finish`,
        )
      const accepted = withOtherData(volume, dataId, deps.clock.now())
      tx.update('volume', { ...accepted, marks: marksExcept(volume, nodeId) })
    }
    // The mounted subdirectories of a volume's directory have their own records.
    const nested =
      path && (volumes.length > 0 || path.copies.some(copy => copy.outdatedFor))
        ? tx.list('path').filter(({ id }) => id.startsWith(`${path.id}/`))
        : []
    for (const each of path ? [path, ...nested] : []) acceptPath(tx, each, nodeId)
    return volumes.flatMap(backupsNote)
  })
  return { warnings }
}

/** The records of the missing data. A directory can be recorded as both a path and a volume. */
interface MissingData {
  readonly nodeId: string
  readonly volumes: readonly Volume[]
  readonly path: HostPath | undefined
}

function missingVolume(tx: ReadTx, request: AcceptDataRequest): MissingData {
  const volume = tx.resolve('volume', request.id)
  const nodeId = chooseNode(
    tx,
    { id: volume.id, what: `volume ${nameOf(volume)}` },
    missingOn(volume),
    request.nodeId,
  )
  return { nodeId, volumes: [volume], path: tx.get('path', directoryOn(volume, nodeId) ?? '') }
}

function missingPath(tx: ReadTx, request: AcceptDataRequest): MissingData {
  const id = normalPath(request.id)
  const path = tx.get('path', id)
  if (!path) throw new StatusError('NotFound', `path ${id} is not mounted by any service`)
  const bound = volumesAt(tx, id)
  const vanished = path.copies.filter(
    ({ state, existed, outdatedFor }) =>
      outdatedFor || (existed && state === v1.PathCopy.State.MISSING),
  )
  const nodeIds = [...[path, ...bound].flatMap(missingOn), ...vanished.map(copy => copy.nodeId)]
  const nodeId = chooseNode(tx, { id, what: `path ${id}` }, [...new Set(nodeIds)], request.nodeId)
  return { nodeId, volumes: bound.filter(volume => directoryOn(volume, nodeId)), path }
}

function volumesAt(tx: ReadTx, path: string): readonly Volume[] {
  return tx.list('volume').filter(volume => boundDirectory(volume) === path)
}

function missingOn({ marks }: HostPath | Volume): readonly string[] {
  return marks.filter(({ missing }) => missing !== '').map(({ nodeId }) => nodeId)
}

function chooseNode(
  tx: ReadTx,
  { id, what }: { readonly id: string; readonly what: string },
  nodeIds: readonly string[],
  requested: string,
): string {
  const wanted = requested && tx.resolve('node', requested).id
  const [nodeId, other] = nodeIds.filter(each => wanted === '' || each === wanted)
  if (nodeId === undefined)
    throw failedPrecondition(
      `the data of ${what} is not known to be missing${requested && ` on node ${requested}`}${lostSlotHint(tx, id)}`,
    )
  if (other === undefined) return nodeId
  const hosts = nodeIds
    .map(each => nodeNameOf(tx, each))
    .toSorted()
    .join(', ')
  throw failedPrecondition(`the data of ${what} is missing on ${hosts}; choose one with --node`)
}

/** Clearing `existed` allows the next task to create the directory. */
function acceptPath(tx: Tx, path: HostPath, nodeId: string): void {
  const copies = path.copies.map(copy =>
    copy.nodeId === nodeId
      ? { ...copy, existed: false, ...(copy.outdatedFor && { outdatedFor: '' }) }
      : copy,
  )
  tx.update('path', { ...path, copies, marks: marksExcept(path, nodeId) })
}

function backupsNote(volume: Volume): readonly string[] {
  if (lastSuccessMs(volume) === 0) return []
  const name = nameOf(volume)
  return [
    `the backups of the missing data are kept, and new backups do not expire them; to list them, run: skein volume backups ${name}`,
  ]
}
