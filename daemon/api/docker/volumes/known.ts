import type { VolumeListEntry } from '../../../../services/docker/swarm/write-volume.ts'
import { nodeName, specName } from '../../../../services/kinds/object-names.ts'
import { isUp } from '../engines/request.ts'
import { boundDirectory } from '../../../../services/data/bound-volume.ts'
import type { Backend } from '../backend.ts'

/**
 * Returns the volumes in the managers' store. For each volume, the copies that tasks use are listed
 * before the unused copies.
 */
export async function knownVolumes({ control }: Backend): Promise<readonly VolumeListEntry[]> {
  const [{ volumes, users }, { nodes }] = await Promise.all([
    control.listVolumes({}),
    control.listNodes({}),
  ])
  const byId = new Map(nodes.map(node => [node.id, node]))
  const usersOf = new Map(users.map(each => [each.volumeId, each]))
  return volumes.map(volume => {
    const { id, spec, meta, copies } = volume
    const claimedFirst = copies.toSorted((a, b) => Number(a.unclaimed) - Number(b.unclaimed))
    return {
      name: specName(spec) || id,
      spec,
      path: boundDirectory(volume),
      containerId: volume.setAside?.containerId,
      createdAtMs: meta?.createdAtMs ?? 0,
      nodes: [...new Set(claimedFirst.map(({ nodeId }) => nodeId))].map(nodeId => {
        const node = byId.get(nodeId)
        return { id: nodeId, name: node ? nodeName(node) : nodeId, isUp: !!node && isUp(node) }
      }),
      services: usersOf.get(id)?.services ?? [],
      containers: usersOf.get(id)?.containers ?? [],
    }
  })
}
