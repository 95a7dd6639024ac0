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
import { failedPrecondition, hasCode, StatusError } from '../../../../../runtime/errors.ts'
import {
  defaultBackup,
  destinationName,
  findDestination,
  narrowedTo,
} from '../../../../../services/backup/destinations.ts'
import {
  CLUSTER_REPOSITORY,
  parseTargetReference,
} from '../../../../../services/backup/repository.ts'
import { isLostNode } from '../../../../../services/node/node.ts'
import { nameOf, nodeNameOf } from '../../../../../services/kinds/object-names.ts'
import {
  repositoryNameOf,
  settingsVolume,
  stackSetSize,
} from '../../../../../services/backup/stack-backup.ts'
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
import { formerData } from '../../../../workloads/stack/backup/former-data.ts'
import type { ControlDeps } from '../../../deps.ts'
import type { ListedBackup } from '../../../../data/volumes/restore/select/data.ts'
import { listVolumeBackups } from '../list.ts'
import { completeSets } from './sets.ts'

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

/** A volume with its backups that belong to a stack's set, newest first. */
type ListedVolume = BackedUpVolume & { readonly backups: readonly SourcedBackup[] }

export interface StackListing {
  /** The volumes that the stack backs up now. */
  readonly members: readonly ListedVolume[]
  /** The volumes that it no longer uses or backs up. */
  readonly former: readonly ListedVolume[]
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
  const { current, earlier, otherStackIds, warnings } = deps.store.view(tx => {
    const stack = requireStack(tx, request.name)
    const from = { ...request, repository: request.repository || defaultDestination(stack) }
    const { volumes, omitted } = backedUpData(tx, stack)
    const former = formerData(tx, stack, volumes)
    if (volumes.length + former.length === 0)
      throw failedPrecondition(
        `stack ${request.name} has no local data yet; its containers must have started once`,
      )
    // An anonymous volume loses its destination when it leaves the stack's backups.
    const secret = findDestination(settingsVolume(stack), from.repository)?.secret ?? ''
    const formerSources = (data: BackedUpVolume): readonly Source[] =>
      findDestination(data.volume, from.repository)
        ? sourcesOf(tx, data, from, true)
        : sourcesOf(tx, data, { ...from, secret: from.secret || secret }, true)
    return {
      current: volumes.map(each => ({ ...each, sources: sourcesOf(tx, each, from, false) })),
      earlier: former.map(each => ({ ...each, sources: formerSources(each) })),
      otherStackIds: tx.list('stack').flatMap(({ id }) => (id === stack.id ? [] : id)),
      warnings: [...omissionWarnings(stack, omitted)],
    }
  })
  const list = async (source: Source): Promise<ListVolumeBackupsResponse> =>
    listVolumeBackups(deps, { ...source.listing, secret: source.secret }, caller)
  const members = await withBackups(current, async source => {
    const listed = await list(source).catch((error: unknown) => {
      if (!isMissingRepository(error)) throw error
      warnings.push(error.message)
    })
    warnings.push(...(listed?.warnings ?? []))
    return listed?.backups ?? []
  })
  // A volume that the stack no longer uses must not prevent the restore of the others.
  const former = await withBackups(earlier, async source => {
    const listed = await list(source).catch((error: unknown) => {
      if (!(error instanceof StatusError)) throw error
      if (error.code !== 'NotFound') warnings.push(error.message)
    })
    // Another stack may have used the volume too.
    return (listed?.backups ?? []).filter(
      ({ revision }) => !otherStackIds.some(id => revision?.startsWith(`${id}.`)),
    )
  })
  return { members, former, sets: completeSets({ members, former }), warnings }
}

const isMissingRepository = (error: unknown): error is StatusError => hasCode(error, 'NotFound')

async function withBackups(
  volumes: readonly (BackedUpVolume & { readonly sources: readonly Source[] })[],
  list: (source: Source) => Promise<readonly VolumeSnapshot[]>,
): Promise<readonly ListedVolume[]> {
  const backupsIn = async (source: Source): Promise<readonly SourcedBackup[]> =>
    (await list(source))
      .filter(({ setId }) => stackSetSize(setId) > 0)
      .map(backup => ({ ...backup, holderId: source.holderId, source }))
  const listed: ListedVolume[] = []
  for (const some of chunks(volumes, CONCURRENT_LISTINGS)) {
    const listings = some.map(async ({ sources, ...member }) => {
      const backups = (await Promise.all(sources.map(backupsIn))).flat()
      return { ...member, backups: backups.toSorted((a, b) => b.atMs - a.atMs) }
    })
    listed.push(...(await Promise.all(listings)))
  }
  return listed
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
  isOptional: boolean,
): readonly Source[] {
  if (request.repository === CLUSTER_REPOSITORY)
    return [volume, ...predecessorsOf(tx, volume, repositoryName)].flatMap(each =>
      heldSource(tx, each, isOptional || each !== volume),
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
