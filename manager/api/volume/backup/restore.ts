import { make } from '../../../../proto/codec.ts'
import {
  type RestoreVolumeRequest,
  type Volume,
  type VolumeRestore,
  v1,
} from '../../../../proto/index.ts'
import type { Caller } from '../../../../proto/service.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { newId } from '../../../../runtime/random.ts'
import { STACK_LABEL } from '../../../../services/compose/stack.ts'
import { parseTargetReference } from '../../../../services/backup/repository.ts'
import { checkObjectName } from '../../../../services/kinds/names.ts'
import { isEngineUp } from '../../../../services/node/node.ts'
import { userOf } from '../../../access/principal.ts'
import { recreationWarnings, requireRecreatable } from '../../../data/volumes/container-data.ts'
import { homeNodeIds } from '../../../data/volumes/restore/state.ts'
import { volumesTogether } from '../../../data/volumes/together.ts'
import { ownerOf } from '../../../state/owner.ts'
import { nameOf } from '../../../state/store/kinds.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import type { ControlDeps } from '../../deps.ts'
import { authorizeRestore } from '../../../data/volumes/backup/access.ts'
import { checkSelected } from '../../../data/volumes/restore/select/check.ts'
import {
  defaultBackups,
  isLatest,
  type ListedBackup,
  restoredData,
} from '../../../data/volumes/restore/select/data.ts'
import { authorizedTarget, copyRequest, copyWarnings } from '../../../relocation/restore/copy.ts'
import { checkOtherDestinations, requireCurrentDefault } from './default-source.ts'
import { listSets } from './list-sets.ts'
import { defaultReader } from '../../../data/volumes/restore/select/reader.ts'
import { restoreOf } from '../../../data/volumes/restore/select/reference.ts'
import { removedSource, requireNotRemoved } from '../../../data/volumes/restore/select/removed.ts'
import { restoreInPlace } from '../../../relocation/restore/in-place.ts'
import { sourceVolume } from '../../../data/volumes/restore/select/source.ts'

/** The volume names that Docker Engine accepts. */
const VOLUME_NAME = /^[a-zA-Z0-9][a-zA-Z0-9_.-]{1,254}$/
/** The snapshot ID is passed to restic as an argument, so it must not look like a flag. */
const SNAPSHOT = /^(?:[\da-f]{0,64}|latest)$/

/**
 * Restores a volume in place or, if `name` is set, creates a new volume from a backup. Tasks that
 * mount the new volume wait until its data has been restored. With `replace`, the backup replaces
 * the data of the existing volume `name`.
 * @throws StatusError AlreadyExists if a volume with that name exists, or any error from
 * restoreInPlace()
 */
export async function restoreVolume(
  deps: ControlDeps,
  request: RestoreVolumeRequest,
  caller: Caller,
): Promise<{ volume: Volume; warnings: readonly string[] }> {
  const [id, moveId] = [newId(deps.random), newId(deps.random)]
  const nowMs = deps.clock.now()
  const { snapshot, node, force } = request
  if (request.repository === '')
    deps.store.view(tx => requireNotRemoved(tx, userOf(tx, caller, nowMs), request.id, nowMs))
  const isForeign = request.repository !== '' && !deps.store.view(tx => sourceVolume(tx, request))
  const name = request.replace ? request.name : request.name || (isForeign ? request.id : undefined)
  if (name !== undefined) requireVolumeName(name)
  if (!SNAPSHOT.test(snapshot)) throw invalid(snapshot, 'snapshot ID')
  if (request.stack !== '') checkObjectName(request.stack, 'stack')
  const before = deps.store.view(tx => authorizedSource(tx, request, name, caller, nowMs))
  const notes = [...(before.removed?.warnings ?? [])]
  const origin = { volume: before.source ?? before.existing, holderId: before.restore.holderId }
  const [listed, destinationNotes] = await Promise.all([
    listSets(deps, request, origin, caller, note => notes.push(note)),
    checkOtherDestinations(deps, request, caller),
  ])
  notes.push(...destinationNotes)
  const overwritten = request.name === '' ? (before.source ?? before.existing) : before.target
  notes.push(...(await checkContainers(deps, overwritten, request.force)))
  return deps.store.update(tx => {
    const { source, removed, existing, target, user, restore } = authorizedSource(
      tx,
      request,
      name,
      caller,
      nowMs,
    )
    const replaced = request.name === '' ? (source ?? existing) : target
    const select = () => withSnapshot(restore, listed.get(restore.volume), source, id)
    const mayView = (stack: string): boolean => deps.permits?.('view', stack) ?? true
    const selection = { request, source, backups: listed.get(restore.volume) ?? [], mayView }
    if (!replaced) {
      const former = removed && defaultStack(tx, name ?? '', restore, removed.owner)
      const stack = request.stack || (former ?? '')
      const wanted = { ...request, name: name ?? '', stack }
      const volume = newVolume(tx, wanted, select(), source, { id, moveId, nowMs })
      tx.create('volume', volume)
      return { volume, warnings: [...notes, ...checkSelected(tx, volume, selection)] }
    }
    if (request.stack !== '')
      throw new StatusError('InvalidArgument', '--stack applies only to a new volume (--as)')
    const { volume, warnings } = restoreInPlace(tx, replaced, {
      ...(target ? copyRequest(select(), source, id) : { restore, isForeign, listed }),
      node,
      force,
      discard: request.discard === true,
      user,
      id: moveId,
      nowMs,
    })
    const risks = [...copyWarnings(tx, source, volume), ...checkSelected(tx, volume, selection)]
    return { volume, warnings: [...notes, ...warnings, ...risks] }
  })
}

/**
 * A restore in place recreates the containers of the volume and of those mounted with it.
 * @returns warnings
 */
export async function checkContainers(
  deps: ControlDeps,
  volume: Volume | undefined,
  force: boolean,
): Promise<readonly string[]> {
  const { store, openStream } = deps
  const home = volume && store.view(tx => tx.get('node', homeNodeIds(volume)[0] ?? ''))
  if (!volume || !openStream || !home || !isEngineUp(home)) return []
  const names = store
    .view(tx => volumesTogether(tx, volume, home.id))
    .map(each => nameOf('volume', each))
  if (force) return store.view(tx => recreationWarnings(tx, names, home.id, 'restore'))
  await requireRecreatable({ ...deps, openStream }, names, home.id, 'restore')
  return []
}

/** @param name the volume to create or replace, unless that is the source of the backups */
function authorizedSource(
  tx: ReadTx,
  request: RestoreVolumeRequest,
  name: string | undefined,
  caller: Caller,
  nowMs: number,
) {
  const [existing] = name === undefined || request.replace ? [] : tx.byName('volume', name)
  if (existing && request.name !== '')
    throw new StatusError('AlreadyExists', `volume ${name} already exists; choose another name`)
  // Throws if the caller is not allowed to see the volume.
  if (existing) tx.resolve('volume', request.id)
  const source = sourceVolume(tx, request)
  const user = userOf(tx, caller, nowMs)
  const repository = source?.backup?.repository ?? request.repository
  authorizeRestore(tx, user, source ?? existing, repository)
  const target = request.replace ? authorizedTarget(tx, user, request, source) : undefined
  requireCurrentDefault(tx, request)
  const removed = source ? undefined : removedSource(tx, user, request, nowMs)
  const restore = removed?.restore ?? restoreOf(tx, request, source)
  return { source, removed, existing, target, user, restore }
}

/** Selects the backup for a new volume. */
function withSnapshot(
  restore: VolumeRestore,
  listed: readonly ListedBackup[] | undefined,
  source: Volume | undefined,
  newDataId: string,
): VolumeRestore {
  const [latest] = listed && isLatest(restore) ? defaultBackups(restore.volume, listed, source) : []
  const selected = { ...restore, ...(latest && { snapshot: latest.id, holderId: latest.holderId }) }
  return { ...selected, ...restoredData(restore, selected.snapshot, listed, newDataId) }
}

export function requireVolumeName(name: string): void {
  if (!VOLUME_NAME.test(name)) throw invalid(name, 'volume name')
}

export function newVolume(
  tx: ReadTx,
  request: RestoreVolumeRequest,
  restore: VolumeRestore,
  source: Volume | undefined,
  { id, moveId, nowMs }: { readonly id: string; readonly moveId: string; readonly nowMs: number },
): Volume {
  const { name } = request
  const toNodeId =
    request.node === ''
      ? defaultReader(tx, restore, source && homeNodeIds(source)[0], '--to')
      : tx.resolve('node', request.node).id
  const stack =
    request.stack || defaultStack(tx, name, restore, source && ownerOf(tx, 'volume', source))
  return make(v1.Volume, {
    id,
    spec: { annotations: { name, labels: stack ? { [STACK_LABEL]: stack } : {} } },
    copies: [{ nodeId: toNodeId, usedAtMs: nowMs }],
    firstUsedAtMs: nowMs,
    move: {
      id: moveId,
      toNodeId,
      startedAtMs: nowMs,
      settlingAtMs: nowMs,
      phase: v1.VolumeMove.Phase.SETTLING,
      restore,
    },
  })
}

/**
 * Returns the stack that a restored volume belongs to by default. If the new volume keeps the
 * original name, or its name is prefixed with the backup's stack, that stack is used. Otherwise,
 * the existing stack that matches the name's prefix is used.
 */
function defaultStack(
  tx: ReadTx,
  name: string,
  restore: VolumeRestore,
  owner: string | undefined,
): string | undefined {
  const original = owner ?? parseTargetReference(restore.repository)?.stack
  // For a volume that is not part of a stack, the recorded owner is the volume's own name.
  const wasInStack = original !== undefined && original !== restore.volume
  if (wasInStack && (name === restore.volume || name.startsWith(`${original}_`))) return original
  return tx
    .list('stack')
    .map(stack => nameOf('stack', stack))
    .filter(stack => name.startsWith(`${stack}_`))
    .toSorted((a, b) => b.length - a.length)[0]
}

const invalid = (value: string, what: string): StatusError =>
  new StatusError(
    'InvalidArgument',
    `${JSON.stringify(value.slice(0, 100))} is not a valid ${what}`,
  )
