// Represents an absolute host path as a volume, so that it can be backed up.
import { hash } from 'node:crypto'
import { make } from '../../../../proto/codec.ts'
import { v1, type Volume } from '../../../../proto/index.ts'
import { failedPrecondition, StatusError } from '../../../../runtime/errors.ts'
import { boundDirectory, directoryOn } from '../../../../services/data/bound-volume.ts'
import { isSystemPath, normalPath } from '../../../../services/data/host-path.ts'
import { directoryFields } from './adopt.ts'
import { nameOf, nodeNameOf } from '../../../../services/kinds/object-names.ts'
import type { ReadTx, Tx } from '../../../state/store/types.ts'
import { pathWords } from './known-locations.ts'

const { MISSING, EMPTY, SPECIAL } = v1.PathCopy.State

/**
 * Returns the normalized host path that a backup request names, or undefined if it names a volume.
 * @throws StatusError InvalidArgument
 */
export function requestedPath(id: string, node: string): string | undefined {
  if (!id.startsWith('/')) {
    if (node === '') return undefined
    throw new StatusError('InvalidArgument', '--node applies only to an absolute path')
  }
  const path = normalPath(id)
  if (!isSystemPath(path)) return path
  throw new StatusError('InvalidArgument', `${path} is a system path and cannot be backed up`)
}

/**
 * Returns the volume for a path that has just been checked on the nodes, and creates it if needed.
 * @throws StatusError NotFound, or FailedPrecondition if the node is ambiguous
 */
export function volumeForPath(
  tx: Tx,
  path: string,
  { node, id, nowMs }: { readonly node: string; readonly id: string; readonly nowMs: number },
): Volume {
  const nodeId = nodeWith(tx, path, node)
  const known = tx.list('volume').find(volume => directoryOn(volume, nodeId) === path)
  if (known) return known
  // The name also identifies the backup repository, so it must differ between nodes.
  const digest = hash('sha256', `${nodeNameOf(tx, nodeId)}:${path}`)
  const name = ['path', pathWords(path), digest.slice(0, 6)].filter(Boolean).join('-')
  const volume = make(v1.Volume, {
    id,
    spec: { annotations: { name } },
    dataId: id,
    ...directoryFields(tx, { path, nodeId, backupOnly: true }, nowMs),
  })
  tx.create('volume', volume)
  return tx.resolve('volume', id)
}

function nodeWith(tx: ReadTx, path: string, node: string): string {
  const volumes = tx.list('volume').filter(({ directory }) => directory?.path === path)
  const copies = (tx.get('path', path)?.copies ?? []).filter(
    ({ state }) => state !== MISSING && state !== SPECIAL,
  )
  const tiers = [
    volumes.flatMap(({ directory }) => directory?.nodeId || []),
    copies.filter(({ state }) => state !== EMPTY).map(({ nodeId }) => nodeId),
    copies.map(({ nodeId }) => nodeId),
  ]
  if (node !== '') {
    const { id } = tx.resolve('node', node)
    if (tiers.flat().includes(id)) return id
    throw new StatusError('NotFound', `node ${node} has no file or directory at ${path}`)
  }
  const moved = volumes.find(volume => boundDirectory(volume) === undefined)
  if (moved)
    throw failedPrecondition(
      `the data of ${path} is now in volume ${nameOf(moved)}; back up that volume, or specify --node to back up the old files`,
    )
  const [first, ...others] = new Set(tiers.find(nodeIds => nodeIds.length > 0))
  if (first === undefined)
    throw new StatusError('NotFound', `no available node has a file or directory at ${path}`)
  if (others.length === 0) return first
  const hosts = [first, ...others].map(id => nodeNameOf(tx, id)).toSorted()
  throw failedPrecondition(
    `${path} exists on several nodes (${hosts.slice(0, 10).join(', ')}); choose one with --node`,
  )
}
