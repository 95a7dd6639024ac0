// Drains nodes as `skein node drain` does, with and without --move-data and --cancel.
import type { DrainNodeRequest } from '../../proto/index.ts'
import type { World } from './cluster.ts'

/** Generates a drain request. Nodes that have volumes are preferred. */
export function drawDrain(world: World): DrainNodeRequest {
  const { nodes, volumes } = world.invariants
  const homes = volumes.all().flatMap(({ copies }) => copies.map(({ nodeId }) => nodeId))
  const id = world.pick(homes.length > 0 && world.chance(0.8) ? homes : [...nodes.keys()])
  const cancel = Boolean(nodes.get(id)?.drain) && world.chance(0.5)
  return { id, cancel, moveData: !cancel && world.chance(0.8) }
}

/** Describes a drain or volume move that has neither finished nor failed, if there is one. */
export function unfinishedDrain({ invariants }: World): string | undefined {
  const volume = invariants.volumes.all().find(({ move }) => move)
  if (volume) return `volume ${volume.spec?.annotations?.name} is still moving`
  const node = [...invariants.nodes.values()].find(({ drain }) => drain?.failed === false)
  return node && `the drain of ${node.id} is still waiting for volumes`
}
