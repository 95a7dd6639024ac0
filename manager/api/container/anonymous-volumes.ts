// When Docker Compose recreates a container, it mounts the old container's anonymous volumes by
// name. These volumes are not in the store, so their owner must be determined first.
import { make } from '../../../proto/codec.ts'
import { v1 } from '../../../proto/index.ts'
import { newId } from '../../../runtime/random.ts'
import { queryEngine, nodesWithEngine } from '../../nodes/engines/engine-query.ts'
import { ownerOf } from '../../state/owner.ts'
import {
  ANONYMOUS,
  type ListedEngineVolume,
  type VolumeDiscoveryDeps,
} from '../../data/volumes/discovery.ts'

/**
 * Maximum number of volumes to look up for one container. Each lookup sends two requests to every
 * node.
 */
const VOLUMES_MAX = 16

/**
 * Records each anonymous volume in `names` under the owner of the containers that mount it. A
 * volume is not recorded if no container mounts it or if its containers have different owners.
 */
export async function recordAnonymousVolumes(
  { store, clock, random, openStream }: VolumeDiscoveryDeps,
  names: readonly string[],
): Promise<void> {
  const [unknown, nodes] = store.view(tx => [
    names.filter(name => ANONYMOUS.test(name) && tx.byName('volume', name).length === 0),
    nodesWithEngine(tx),
  ])
  if (!openStream) return
  const record = async (name: string, nodeId: string): Promise<void> => {
    const get = (path: string): Promise<unknown> =>
      queryEngine({ clock, random, openStream }, nodeId, path).catch(() => undefined)
    const volume = (await get(`/volumes/${name}`)) as ListedEngineVolume | undefined
    if (!volume) return
    const filters = encodeURIComponent(JSON.stringify({ volume: [name] }))
    const rows = ((await get(`/containers/json?all=1&filters=${filters}`)) ?? []) as readonly Row[]
    // Check the volume name explicitly, because the engine's filter also matches mount paths, which
    // any user can choose.
    const ids = rows.filter(row => row.Mounts?.some(({ Name }) => Name === name)).map(row => row.Id)
    const spec = {
      annotations: { name, labels: volume.Labels ?? {} },
      driver: volume.Driver === 'local' ? '' : (volume.Driver ?? ''),
      options: volume.Options ?? {},
    }
    await store.update(
      tx => {
        if (tx.byName('volume', name).length > 0) return
        const tasks = tx.list('task')
        const owners = ids.map(id => {
          const task = tasks.find(({ status }) => status?.container?.containerId === id)
          return task && ownerOf(tx, 'task', task)
        })
        const [owner] = owners
        if (!owner || owners.some(other => other !== owner)) return
        const copies = [{ nodeId, owner: '', usedAtMs: 0, unclaimed: false }]
        tx.create('volume', make(v1.Volume, { id: newId(random), spec, owner, copies }))
      },
      { author: 'loop:volumes', ownUse: true },
    )
  }
  await Promise.all(
    unknown.slice(0, VOLUMES_MAX).flatMap(name => nodes.map(({ id }) => record(name, id))),
  )
}

interface Row {
  readonly Id: string
  readonly Mounts?: readonly { readonly Name?: string }[] | null
}
