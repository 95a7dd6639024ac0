// Drains nodes as `skein node drain` does, with and without --move-data and --cancel.
import type { DrainNodeRequest } from '../../proto/index.ts'
import type { World } from './cluster.ts'
import { localSources } from './promises/data.ts'
import { awaitsGroup } from './promises/groups.ts'

/** Generates a drain request. Nodes that have volumes are preferred. */
export function drawDrain(world: World): DrainNodeRequest {
  const { nodes, volumes } = world.invariants
  const homes = volumes.all().flatMap(({ copies }) => copies.map(({ nodeId }) => nodeId))
  const id = world.pick(homes.length > 0 && world.chance(0.8) ? homes : [...nodes.keys()])
  const cancel = Boolean(nodes.get(id)?.drain) && world.chance(0.5)
  return { id, cancel, moveData: !cancel && world.chance(0.8) }
}

/** Describes a drain or volume move that has not ended, unless it is waiting for a group. */
export function unfinishedDrain(world: World): string | undefined {
  const { invariants } = world
  const held = [...invariants.tasks.values()]
    .filter(task => awaitsGroup(world, task))
    .flatMap(localSources)
  const moving = invariants.volumes.all().filter(({ move }) => move)
  const volume = moving.find(({ spec }) => !held.includes(spec?.annotations?.name ?? ''))
  if (volume) return `volume ${volume.spec?.annotations?.name} is still moving`
  const node = [...invariants.nodes.values()].find(
    ({ id, drain }) =>
      drain?.failed === false && !moving.some(({ move }) => move?.fromNodeId === id),
  )
  return node && `the drain of ${node.id} is still waiting for volumes`
}
