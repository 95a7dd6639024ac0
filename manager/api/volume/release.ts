// A volume is bound to a node when its first task is assigned, before the volume contains any data.
// This module unbinds empty volumes so that they do not block a service whose other data is on a
// different node.
import { type Task, TaskState, type Volume } from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import type { PathFacts } from '../../../runtime/host-paths.ts'
import { mountedVolumes } from '../../../services/data/selections.ts'
import { pathsRequest } from '../../../services/data/paths-request.ts'
import { isStandalone, isDesired, observedState } from '../../../services/task/task.ts'
import { queryEngine } from '../../nodes/engines/engine-query.ts'
import { splitOf } from '../../scheduler/data-groups/advice.ts'
import type { PlacedVolume } from '../../scheduler/data-groups/split.ts'
import type { ReadTx, Tx } from '../../state/store/types.ts'
import type { ListedEngineVolume, VolumeDiscoveryDeps } from '../../data/volumes/discovery.ts'
import { tasksUsing } from '../../data/volumes/users.ts'
import type { AgentStreamDeps } from '../../nodes/dispatcher/streams.ts'
import { stopTogether } from '../../gate/stop.ts'

const AUTHOR = { author: 'loop:volumes', ownUse: true }

/**
 * Finds which of the given services have their data split across several nodes, and returns the
 * volumes of those services.
 */
export function splitVolumes(tx: ReadTx, serviceIds: readonly string[]): readonly PlacedVolume[] {
  return serviceIds
    .flatMap(id => tx.get('service', id) ?? [])
    .flatMap(service => splitOf(tx, service)?.split.volumes ?? [])
}

/**
 * Unbinds each volume from its node if the volume is empty and not in use. Volumes on an
 * unresponsive node stay bound.
 */
export async function releaseEmptyVolumes(
  { store, clock, random, openStream }: VolumeDiscoveryDeps,
  volumes: readonly PlacedVolume[],
): Promise<void> {
  if (!openStream) return
  const candidates = store.view(tx => volumes.filter(placed => idleVolume(tx, placed)))
  const empty = await Promise.all(
    candidates.map(async placed => {
      const state = await contentOf({ clock, random, openStream }, placed).catch(() => 'unknown')
      // A volume that appears to be missing may still have data, because its disk might not be
      // mounted.
      const isEmpty =
        state === 'empty' || (state === 'absent' && store.view(tx => neverStarted(tx, placed)))
      return isEmpty ? [placed] : []
    }),
  )
  if (empty.every(list => list.length === 0)) return
  try {
    await store.batch(empty.flat(), (tx, placed) => release(tx, placed, clock.now()), AUTHOR)
  } catch (error) {
    // The request succeeds despite this error, and the response warns that the data is split across
    // nodes.
    if (!(error instanceof StatusError)) throw error
  }
}

/** Returns the volume if it is a plain local volume that no container can be writing to. */
function idleVolume(tx: ReadTx, { name, nodeId }: PlacedVolume): Volume | undefined {
  const [volume] = tx.byName('volume', name)
  if (!volume || volume.move || volume.backup || volume.directory) return undefined
  if (volume.copies.length !== 1 || volume.copies[0]?.nodeId !== nodeId) return undefined
  const mayWrite = (task: Task): boolean =>
    isStandalone(task) || task.slot === 0 || observedState(task) >= TaskState.STARTING
  const isPlain = Object.keys(volume.spec?.options ?? {}).length === 0
  return isPlain && !tasksUsing(tx, name, nodeId).some(mayWrite) ? volume : undefined
}

export async function contentOf(
  deps: AgentStreamDeps,
  { name, nodeId }: Pick<PlacedVolume, 'name' | 'nodeId'>,
): Promise<'absent' | 'empty' | 'unknown'> {
  const filters = encodeURIComponent(JSON.stringify({ name: [name] }))
  const list = (await queryEngine(deps, nodeId, `/volumes?filters=${filters}`)) as
    | {
        readonly Volumes?: readonly (ListedEngineVolume & { readonly Mountpoint: string })[] | null
      }
    | undefined
  if (!list) return 'unknown'
  const found = list.Volumes?.find(({ Name }) => Name === name)
  if (!found) return 'absent'
  if (Object.keys(found.Options ?? {}).length > 0) return 'unknown'
  const request = pathsRequest([found.Mountpoint], { withState: true })
  const facts = (await queryEngine(deps, nodeId, request)) as Record<string, PathFacts> | undefined
  return facts?.[found.Mountpoint]?.state === 'empty' ? 'empty' : 'unknown'
}

/** Whether tasks that mount the volume were assigned to the node, but none of them ever ran. */
function neverStarted(tx: ReadTx, { name, nodeId }: PlacedVolume): boolean {
  const tasks = tx
    .tasksOnNode(nodeId)
    .filter(task => mountedVolumes(task).some(mounted => mounted.name === name))
  return tasks.length > 0 && tasks.every(({ status }) => !status?.runningAtMs)
}

/**
 * Unbinds the volume and shuts down the tasks that are being prepared on its node. Their
 * replacements are scheduled on the node that holds the rest of the data.
 */
function release(tx: Tx, placed: PlacedVolume, nowMs: number): void {
  const volume = idleVolume(tx, placed)
  if (!volume) return
  tx.update('volume', { ...volume, copies: [] })
  const prepared = tasksUsing(tx, placed.name, placed.nodeId).filter(isDesired)
  stopTogether(tx, prepared, () => ({ cause: 'volume' }), { nowMs })
}
