// Discovers volumes that exist in an engine but not in the store, because they were created
// manually or before the cluster tracked volumes.
import { make } from '../../../proto/codec.ts'
import { v1, type Volume, type VolumeCopy } from '../../../proto/index.ts'
import { newId, type Random } from '../../../runtime/random.ts'
import { isRemote } from '../../../services/data/volume-driver.ts'
import { isWorkspace } from '../../../services/data/workspace-volume.ts'
import { queryEngine, nodesWithEngine } from '../../nodes/engines/engine-query.ts'
import type { AgentStreamDeps } from '../../nodes/dispatcher/streams.ts'
import type { NodeQueryDeps } from '../../nodes/query-node.ts'
import type { ReadTx, Store, Tx } from '../../state/store/types.ts'
import { probeStorage } from './backup/probe.ts'
import { changedContainerEntries, writeContainerEntry } from './set-aside/containers.ts'
import { tasksUsing } from './users.ts'

/**
 * Timeout for each node's response. An unresponsive node delays the first use of a volume name by
 * this long.
 */
const RESPONSE_TIMEOUT_MS = 1_000
/**
 * Maximum number of unclaimed copies (copies that no task is known to use) to record per volume. A
 * removed global service leaves a copy on every node.
 */
const UNCLAIMED_MAX = 16
const AUTHOR = { author: 'loop:volumes', ownUse: true }
/**
 * Matches the names that container engines generate for anonymous volumes. Each such volume belongs
 * to one container.
 */
export const ANONYMOUS: RegExp = /^[0-9a-f]{64}$/

/** A volume as reported by a container engine. */
export interface ListedEngineVolume {
  readonly Name: string
  readonly Driver?: string
  readonly Options?: Readonly<Record<string, string>> | null
  readonly Labels?: Readonly<Record<string, string>> | null
}

export interface FoundVolume {
  readonly nodeId: string
  readonly volume: ListedEngineVolume
  /** Set if a service mounts the volume by name. Only then is an anonymous volume recorded. */
  readonly isForService?: boolean
}

export interface VolumeDiscoveryDeps extends NodeQueryDeps {
  readonly store: Store
}

/**
 * Searches the engines of all ready nodes for volumes that are not in the store, and records any
 * that it finds. This runs before a spec is accepted. Volumes on an unresponsive node are
 * discovered when that node responds again.
 */
export async function discoverVolumes(
  { store, clock, random, openStream }: VolumeDiscoveryDeps,
  names: Iterable<string>,
  { isForService = false } = {},
): Promise<void> {
  const [unknown, nodes] = store.view(tx => [
    [...new Set(names)].filter(name => tx.byName('volume', name).every(hasUnlistedCopies)),
    nodesWithEngine(tx),
  ])
  if (!openStream || unknown.length === 0) return
  const queryNode = async (name: string, nodeId: string): Promise<readonly FoundVolume[]> => {
    const path = `/volumes/${encodeURIComponent(name)}`
    const deps = { clock, random, openStream }
    const json = await queryEngine(deps, nodeId, path, RESPONSE_TIMEOUT_MS).catch(() => undefined)
    return isVolume(json) ? [{ nodeId, volume: json, isForService }] : []
  }
  const responses = await Promise.all(
    unknown.flatMap(name => nodes.map(({ id }) => queryNode(name, id))),
  )
  const found = responses.flat()
  if (found.length > 0) await store.batch(found, (tx, each) => addFound(tx, each, random), AUTHOR)
}

/** Whether only global services have stored data in the volume. */
function hasUnlistedCopies({ copies, dataId }: Volume): boolean {
  return copies.length === 0 && Boolean(dataId)
}

/** Records all volumes and set-aside containers that exist on ready nodes but not in the store. */
export async function discoverAllVolumes(given: VolumeDiscoveryDeps): Promise<void> {
  const { store, random, openStream } = given
  if (!openStream) return
  const deps = { ...given, openStream }
  const nodes = store.view(nodesWithEngine)
  const [lists, containers] = await Promise.all([
    Promise.all(
      nodes.map(({ id }) => listEngineVolumes(deps, id, RESPONSE_TIMEOUT_MS).catch(() => [])),
    ),
    Promise.all(nodes.map(({ id }) => changedContainerEntries(deps, id, RESPONSE_TIMEOUT_MS))),
  ])
  const entries = containers.flat()
  if (entries.length > 0)
    await store.batch(entries, (tx, each) => writeContainerEntry(tx, each, deps), AUTHOR)
  const newVolumes = (await Promise.all(lists.map(list => unrecorded(deps, list)))).flat()
  if (newVolumes.length > 0)
    await store.batch(newVolumes, (tx, each) => addFound(tx, each, random), AUTHOR)
}

/**
 * Filters a node's volumes to those that should be recorded. An empty volume is not treated as a
 * copy of a volume whose data is on another node, because a move leaves an empty volume behind
 * while stopped containers refer to it.
 */
export async function unrecorded(
  deps: AgentStreamDeps & { readonly store: Pick<Store, 'view'> },
  found: readonly FoundVolume[],
): Promise<readonly FoundVolume[]> {
  const { store } = deps
  const newVolumes: FoundVolume[] = []
  let isResponding = true
  for (const each of store.view(tx => found.filter(each => isUnrecorded(tx, each)))) {
    if (isResponding && store.view(tx => isUnusedDuplicate(tx, each))) {
      const probe = { volume: each.volume.Name, directory: '' }
      const probed = await probeStorage(deps, each.nodeId, probe)
      isResponding = probed !== undefined
      if (probed?.empty === true) continue
    }
    newVolumes.push(each)
  }
  return newVolumes
}

function isUnusedDuplicate(tx: ReadTx, { nodeId, volume }: FoundVolume): boolean {
  const hasHome = tx.byName('volume', volume.Name)[0]?.copies.some(copy => !copy.unclaimed)
  return hasHome === true && tasksUsing(tx, volume.Name, nodeId).length === 0
}

/**
 * Lists the volumes in a node's engine.
 * @throws StatusError if the node does not respond
 */
export async function listEngineVolumes(
  deps: AgentStreamDeps,
  nodeId: string,
  limitMs?: number,
): Promise<readonly FoundVolume[]> {
  const json = (await queryEngine(deps, nodeId, '/volumes', limitMs)) as
    | { readonly Volumes?: readonly unknown[] | null }
    | undefined
  return (json?.Volumes ?? []).flatMap(volume => (isVolume(volume) ? [{ nodeId, volume }] : []))
}

function isVolume(json: unknown): json is ListedEngineVolume {
  return typeof (json as ListedEngineVolume | undefined)?.Name === 'string'
}

/**
 * Whether this volume or copy is missing from the store. A recorded copy that the engine does not
 * list stays recorded, because its disk may only be unmounted.
 */
export function isUnrecorded(
  tx: Pick<Tx, 'byName'>,
  { nodeId, volume, isForService }: FoundVolume,
): boolean {
  const [known] = tx.byName('volume', volume.Name)
  const isWanted = isForService || known?.marks.some(({ missing }) => missing)
  if ((ANONYMOUS.test(volume.Name) && !isWanted) || isWorkspace(volume.Name)) return false
  if (!known) return true
  if (known.directory?.backupOnly) return false
  const { copies, leftovers, move, spec } = known
  if (isRemote(spec?.driver ?? '', spec?.options ?? {})) return false
  // Data that is still being moved does not count as a copy yet, and data left behind by a move is
  // about to be removed.
  if (move || leftovers.some(leftover => leftover.nodeId === nodeId)) return false
  const unclaimedCopies = copies.filter(copy => copy.unclaimed)
  return !copies.some(copy => copy.nodeId === nodeId) && unclaimedCopies.length < UNCLAIMED_MAX
}

/**
 * Records a volume found in an engine. The copy is immediately marked as claimed (in use) if a
 * container on the node uses it and no other copy is claimed.
 */
export function addFound(tx: Tx, found: FoundVolume, random: Random): void {
  if (!isUnrecorded(tx, found)) return
  const { nodeId, volume } = found
  const { Name: name, Driver: driver = '', Options: options, Labels: labels } = volume
  const users = tasksUsing(tx, name, nodeId)
  // Each task of a global service uses the copy on its own node, and those copies are not recorded.
  if (users.some(({ serviceId, slot }) => serviceId !== '' && slot === 0)) return
  const [known] = tx.byName('volume', name)
  // The node may have stored this volume earlier, before it rejoined the cluster with a new ID.
  const superseded = known?.leftovers.findLast(
    each => each.kind === v1.VolumeLeftover.Kind.SUPERSEDED && !tx.get('node', each.nodeId),
  )
  if (known && superseded) {
    const leftovers = [...known.leftovers, { ...superseded, nodeId }]
    return tx.update('volume', { ...known, leftovers })
  }
  const isInUse = users.length > 0 && !known?.copies.some(copy => !copy.unclaimed)
  const copy: VolumeCopy = { nodeId, owner: '', usedAtMs: 0, unclaimed: !isInUse }
  if (known) {
    const restoredAtMs = tx.list('cluster')[0]?.restores.at(-1)?.atMs ?? 0
    const mayBeNewer =
      (known.meta?.createdAtMs ?? 0) < restoredAtMs && known.copies.some(each => !each.unclaimed)
    const copies = [...known.copies, mayBeNewer ? { ...copy, mayBeNewer } : copy]
    return tx.update('volume', { ...known, copies })
  }
  const spec = {
    annotations: { name, labels: labels ?? {} },
    driver: driver === 'local' ? '' : driver,
    options: options ?? {},
  }
  const created: Volume = make(v1.Volume, { id: newId(random), spec })
  tx.create('volume', isRemote(driver, spec.options) ? created : { ...created, copies: [copy] })
}
