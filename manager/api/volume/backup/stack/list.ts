// Lists the backups of each volume of a stack, and finds the sets among them.
import type {
  ListStackBackupsRequest,
  ListVolumeBackupsResponse,
  Stack,
  Volume,
  VolumeRestore,
  VolumeSnapshot,
} from '../../../../../proto/index.ts'
import type { Caller } from '../../../../../proto/service.ts'
import { chunks } from '../../../../../runtime/collections.ts'
import { hasCode, StatusError } from '../../../../../runtime/errors.ts'
import {
  defaultBackup,
  destinationName,
  findDestination,
  narrowedTo,
} from '../../../../../services/model/backup-destinations.ts'
import {
  CLUSTER_REPOSITORY,
  parseTargetReference,
} from '../../../../../services/model/backup-repository.ts'
import { isLostNode } from '../../../../../services/model/node.ts'
import { nameOf, nodeNameOf } from '../../../../../services/model/object-names.ts'
import {
  repositoryNameOf,
  settingsVolume,
  stackSetSize,
} from '../../../../../services/model/stack-backup.ts'
import { repositoryOf } from '../../../../data/volumes/backup/repository.ts'
import { backupSources } from '../../../../data/volumes/backup/sources.ts'
import { homeNodeIds } from '../../../../data/volumes/restore/state.ts'
import { storedOwner } from '../../../../state/owner.ts'
import type { ReadTx } from '../../../../state/store/types.ts'
import {
  type BackedUpVolume,
  backedUpData,
  omissionWarnings,
} from '../../../../workloads/stack/backup/data.ts'
import type { ControlDeps } from '../../../deps.ts'
import { failedPrecondition } from '../../../sequence.ts'
import type { ListedBackup } from '../choose-data.ts'
import { listVolumeBackups } from '../list.ts'

/** How many earlier anonymous volumes of a slot are searched for backups on other nodes. */
const PREDECESSORS_MAX = 3
const CONCURRENT_LISTINGS = 8

/** The repository of one volume. */
type Source = Pick<VolumeRestore, 'repository' | 'secret' | 'volume' | 'volumeId' | 'holderId'> & {
  /** The arguments with which listVolumeBackups() finds it. */
  readonly listing: { readonly id: string; readonly repository: string; readonly node: string }
}

export interface SourcedBackup extends ListedBackup {
  readonly source: Source
}

export interface StackListing {
  /** Each volume with its backups that belong to a stack's set, newest first. */
  readonly members: readonly (BackedUpVolume & { readonly backups: readonly SourcedBackup[] })[]
  /** The complete sets, newest first. Their IDs are set IDs. */
  readonly sets: readonly VolumeSnapshot[]
  readonly warnings: readonly string[]
}

export function requireStack(tx: ReadTx, name: string): Stack {
  const stack = tx.byName('stack', name).find(({ removing }) => !removing)
  if (stack) return stack
  throw new StatusError('NotFound', `stack ${name} not found; deploy it first`)
}

export async function listStackBackups(
  deps: ControlDeps,
  request: ListStackBackupsRequest,
  caller: Caller,
): Promise<ListVolumeBackupsResponse> {
  const listing = await listStack(deps, request, caller)
  const backups = listing.sets.map(set => ({ ...set, lacks: missingFrom(listing, set).join(', ') }))
  return { backups, warnings: listing.warnings }
}

/** Returns the names of the stack's data that it did not have, or left out, at the time. */
export function missingFrom({ members }: StackListing, { id }: VolumeSnapshot): readonly string[] {
  return members.flatMap(({ name, backups }) =>
    backups.some(({ setId }) => setId === id) ? [] : name,
  )
}

/** @throws StatusError if a repository exists but cannot be read, or the caller may not read it */
export async function listStack(
  deps: ControlDeps,
  request: ListStackBackupsRequest,
  caller: Caller,
): Promise<StackListing> {
  const { volumes, warnings } = deps.store.view(tx => {
    const stack = requireStack(tx, request.name)
    const from = { ...request, repository: request.repository || defaultDestination(stack) }
    const { volumes, omitted } = backedUpData(tx, stack)
    if (volumes.length === 0)
      throw failedPrecondition(
        `stack ${request.name} has no local data yet; its containers must have started once`,
      )
    return {
      volumes: volumes.map(each => ({ ...each, sources: sourcesOf(tx, each, from) })),
      warnings: [...omissionWarnings(stack, omitted)],
    }
  })
  const list = async (source: Source): Promise<readonly SourcedBackup[]> => {
    const { listing, secret, holderId } = source
    const listed = await listVolumeBackups(deps, { ...listing, secret }, caller).catch(
      (error: unknown) => {
        if (!isMissingRepository(error)) throw error
        warnings.push(error.message)
      },
    )
    warnings.push(...(listed?.warnings ?? []))
    return (listed?.backups ?? [])
      .filter(({ setId }) => stackSetSize(setId) > 0)
      .map(backup => ({ ...backup, holderId, source }))
  }
  const members: StackListing['members'][number][] = []
  for (const some of chunks(volumes, CONCURRENT_LISTINGS)) {
    const listings = some.map(async ({ sources, ...member }) => {
      const backups = (await Promise.all(sources.map(list))).flat()
      return { ...member, backups: backups.toSorted((a, b) => b.atMs - a.atMs) }
    })
    members.push(...(await Promise.all(listings)))
  }
  return { members, sets: completeSets(members), warnings }
}

const isMissingRepository = (error: unknown): error is StatusError => hasCode(error, 'NotFound')

/**
 * A set is complete if it has as many volumes as its ID says, or if only volumes that the stack no
 * longer has are missing.
 */
function completeSets(members: StackListing['members']): readonly VolumeSnapshot[] {
  const all = members.flatMap(({ backups }) => [
    ...new Map(backups.map(each => [each.setId, each])).values(),
  ])
  return [...Map.groupBy(all, each => each.setId)]
    .filter(([setId, { length }]) => length >= Math.min(stackSetSize(setId), members.length))
    .map(([setId, backups]) => {
      const torn = backups.filter(each => each.torn)
      const isAccepted = torn.every(each => each.tornAccepted)
      return {
        id: setId,
        setId,
        atMs: Math.max(...backups.map(({ atMs }) => atMs)),
        ...(torn.length > 0 && { torn: true, ...(isAccepted && { tornAccepted: true }) }),
      }
    })
    .toSorted((a, b) => b.atMs - a.atMs)
}

function defaultDestination(stack: Stack): string {
  const settings = settingsVolume(stack)
  const usual = defaultBackup(settings)
  if (usual) return destinationName(settings, usual)
  throw failedPrecondition(
    `stack ${nameOf(stack)} has no backup destination; specify where its backups are with --from`,
  )
}

function sourcesOf(
  tx: ReadTx,
  { volume, repositoryName }: BackedUpVolume,
  request: ListStackBackupsRequest,
): readonly Source[] {
  if (request.repository === CLUSTER_REPOSITORY)
    return [volume, ...predecessorsOf(tx, volume, repositoryName)].flatMap(each =>
      heldSource(tx, each, each !== volume),
    )
  const [homeId = ''] = homeNodeIds(volume)
  const node = isLostNode(tx.get('node', homeId)) ? request.node : homeId
  const name = repositoryName ?? nameOf(volume)
  const common = { volume: name, volumeId: volume.id, holderId: '' }
  const own = request.secret === '' && findDestination(volume, request.repository)
  if (own) {
    const listing = { id: volume.id, repository: request.repository, node }
    return [{ ...common, repository: own.repository, secret: own.secret, listing }]
  }
  const target = parseTargetReference(request.repository)
  const repository = target
    ? `${target.target}/${target.stack || request.name}`
    : repositoryOf(request.repository, name)
  return [
    { ...common, repository, secret: request.secret, listing: { id: name, repository, node } },
  ]
}

function heldSource(tx: ReadTx, volume: Volume, isOptional: boolean): readonly Source[] {
  const backup = findDestination(volume, CLUSTER_REPOSITORY)
  const [holder] = backup ? backupSources(tx, narrowedTo(volume, backup)) : []
  if (!holder && backup?.holders.length && !isOptional)
    throw failedPrecondition(
      `the backups of volume ${repositoryNameOf(volume)} are on ${backup.holders.map(({ nodeId }) => nodeNameOf(tx, nodeId)).join(' and ')}, which is down, so no set is complete; use another destination with --from, or restore single volumes with: skein volume restore VOLUME`,
    )
  if (!holder) return []
  const { id } = volume
  const listing = { id, repository: CLUSTER_REPOSITORY, node: '' }
  const names = { volume: nameOf(volume), volumeId: id, holderId: holder.holderId }
  return [{ ...names, repository: CLUSTER_REPOSITORY, secret: '', listing }]
}

/** A slot gets new anonymous volumes when its node is lost, or its stack is deployed anew. */
function predecessorsOf(tx: ReadTx, volume: Volume, name: string | undefined): readonly Volume[] {
  if (name === undefined) return []
  return tx
    .list('volume')
    .filter(each => each.id !== volume.id && each.backup?.repositoryName === name)
    .filter(each => storedOwner(each) === storedOwner(volume))
    .toSorted((a, b) => (b.backup?.succeededAtMs ?? 0) - (a.backup?.succeededAtMs ?? 0))
    .slice(0, PREDECESSORS_MAX)
}
