// Finds the nodes that meet a new container's requirements, and the files that the container needs
// from this host.
import type { Node } from '../../../../proto/index.ts'
import { StatusError, hasCode } from '../../../../runtime/errors.ts'
import {
  constraintsFor,
  type PlacementRequirement,
} from '../../../../services/docker/containers/placement.ts'
import type { RunRequest } from '../../../../services/docker/containers/read-run.ts'
import { nodeName, specName } from '../../../../services/kinds/object-names.ts'
import { findOnNodes } from '../engines/request.ts'
import type { Backend } from '../backend.ts'
import type { DockerApiCall } from '../call.ts'
import { hasBothStores, isImageId } from '../images/ids.ts'
import { knownVolumes } from '../volumes/known.ts'
import { type ResolvedBinds, bindsFor } from './binds.ts'
import { locateContainer } from './owner.ts'

export interface ContainerPlacement extends Omit<ResolvedBinds, 'needs'> {
  readonly constraints: readonly string[]
}

/**
 * Restricts a container to the nodes that have its named volumes, its bind-mounted directories and
 * the containers it refers to. A bind-mounted regular file that exists only on this host is stored
 * with the container.
 * @throws StatusError FailedPrecondition if no single node meets all of these requirements
 */
export async function placementFor(
  backend: Backend,
  call: DockerApiCall,
  run: RunRequest,
): Promise<ContainerPlacement> {
  const { nodes } = await backend.control.listNodes({})
  const names = new Map(nodes.map(node => [node.id, nodeName(node)]))
  const [image, volumes, beside, { needs: paths, ...binds }] = await Promise.all([
    imageNeed(backend, call, run.image, nodes),
    volumeNeeds(backend, run.volumes, nodes),
    Promise.all(run.beside.map(name => colocationNeed(backend, call, name))),
    bindsFor(backend, call, run, nodes),
  ])
  // Volumes and host paths are checked here only to reject an unschedulable container early. They
  // are not stored as placement constraints, because the scheduler tracks where the data is, even
  // after it moves.
  constraintsFor([...image, ...beside, ...volumes, ...paths], names)
  return { constraints: constraintsFor([...image, ...beside], names), ...binds }
}

/**
 * If the image is specified by ID, restricts the container to the nodes that have an image with
 * that ID. This is needed because the ID of an image depends on the engine's type of image store.
 */
async function imageNeed(
  backend: Backend,
  call: DockerApiCall,
  image: string,
  nodes: readonly Node[],
): Promise<readonly PlacementRequirement[]> {
  if (!isImageId(image) || !hasBothStores(nodes)) return []
  const matching = await findOnNodes(backend, call, `/images/${image}/json`)
  const nodeIds = new Set(matching.map(({ node }) => node.id))
  return matching.length === 0 ? [] : [{ what: `image ${image}`, nodeIds }]
}

/**
 * Returns the nodes that hold the data of the container's volumes. The scheduler enforces the same
 * restriction.
 */
async function volumeNeeds(
  backend: Backend,
  names: readonly string[],
  nodes: readonly Node[],
): Promise<readonly PlacementRequirement[]> {
  if (names.length === 0) return []
  const nodeIdsInCluster = new Set(nodes.map(({ id }) => id))
  return (await knownVolumes(backend))
    .filter(({ name }) => names.includes(name))
    .map(({ name, nodes: matching }) => ({
      what: `volume ${name}`,
      nodeIds: new Set(matching.map(({ id }) => id).filter(id => nodeIdsInCluster.has(id))),
      remedy: (host: string) => `skein volume move ${name} --to ${host}`,
    }))
    .filter(({ nodeIds }) => nodeIds.size > 0)
}

async function colocationNeed(
  backend: Backend,
  call: DockerApiCall,
  name: string,
): Promise<PlacementRequirement> {
  const { node, container } = await locateContainer(backend, call, name).catch(asBadParameter)
  const own = specName(container?.spec) || name
  const isFree = container?.spec?.task?.placement?.constraints.length === 0
  const volume = (isFree ? await knownVolumes(backend) : []).find(
    ({ containers, nodes }) => containers.includes(own) && nodes.some(({ id }) => id === node.id),
  )
  return {
    what: `container ${name}`,
    nodeIds: new Set([node.id]),
    remedy: host =>
      volume
        ? `skein volume move ${volume.name} --to ${host} (recreates container ${name}, which keeps only its named volumes)`
        : `create container ${name} on that node with -e constraint:node==${host}`,
  }
}

/**
 * Converts NotFound to InvalidArgument. Only a missing image may be reported as NotFound, because
 * `docker run` pulls the image after any NotFound error.
 */
export function asBadParameter(error: unknown): never {
  if (!hasCode(error, 'NotFound')) throw error
  throw new StatusError('InvalidArgument', error.message, { cause: error })
}
