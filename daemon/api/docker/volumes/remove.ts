import { hasCode, StatusError } from '../../../../runtime/errors.ts'
import type { VolumeListEntry } from '../../../../services/docker/swarm/write-volume.ts'
import { type HttpResponse, done } from '../../http/response.ts'
import {
  errorOfResponse,
  findOnNodes,
  type NodeResponse,
  onEach,
  requestNode,
} from '../engines/request.ts'
import type { Backend } from '../backend.ts'
import type { DockerApiCall } from '../call.ts'
import { knownVolumes } from './known.ts'
import { isCopyName } from '../../../../services/data/checkpoint.ts'
import { replaceAdvice } from '../../../../services/data/missing-data.ts'
import { disabledInDrill } from '../../../../services/node/drill.ts'
import type { Node } from '../../../../proto/index.ts'

/**
 * Removes a volume and its data on every node, or the container that a set-aside entry stands for.
 * @throws StatusError AlreadyExists if the volume is in use, FailedPrecondition if a node that
 * holds its data is unavailable
 */
export async function removeVolume(backend: Backend, call: DockerApiCall): Promise<HttpResponse> {
  const name = call.id
  if (isCopyName(name)) throw inUse(name, 'a checkpoint')
  const isForced = call.flag('force')
  const volume = (await knownVolumes(backend)).find(each => each.name === name)
  if (volume) requireRemovable(volume, isForced)
  const mayDeleteOn = volume?.containerId
    ? (node: Node): boolean => volume.nodes.some(({ id }) => id === node.id)
    : await deletionFilter(backend, call)
  // If containers use the volume, send the removal request to the engine first, so that its error
  // lists those containers. Otherwise remove the volume's record now, so that the managers verify
  // again that no newly created service uses the volume.
  if (volume && volume.containers.length === 0) await removeRecord(backend, name, isForced)
  const target = volume?.containerId
    ? `/containers/${volume.containerId}`
    : `/volumes/${encodeURIComponent(name)}`
  const path = `${target}${isForced ? '?force=1' : ''}`
  const { responses: answers } = await onEach(backend, async node =>
    mayDeleteOn(node)
      ? requestNode(backend, call, node, path, { method: 'DELETE' })
      : { node, status: 404, json: undefined, headers: {} },
  )
  const failed = answers.find(({ status }) => status !== 204 && status !== 404)
  if (failed?.status === 409 && volume?.containers.length === 0) throw heldByTasks(name, failed)
  if (failed) throw errorOfResponse(failed)
  const isFound = volume !== undefined || answers.some(({ status }) => status === 204)
  if (!isFound) throw new StatusError('NotFound', `get ${name.slice(0, 200)}: no such volume`)
  if (volume && volume.containers.length > 0) await removeRecord(backend, name, true)
  return done(204)
}

/**
 * A plugin deletes a volume's data on its storage system, which a drill shares with production. A
 * drill therefore deletes only on the engines that report a volume of the local driver.
 */
async function deletionFilter(
  backend: Backend,
  call: DockerApiCall,
): Promise<(node: Node) => boolean> {
  const { cluster } = await backend.control.getCluster({})
  if (!cluster?.drill) return () => true
  const found = await findOnNodes(backend, call, `/volumes/${encodeURIComponent(call.id)}`)
  if (found.some(({ json }) => (json as { readonly Driver?: string }).Driver !== 'local'))
    throw disabledInDrill('plugin volumes')
  return ({ id }) => found.some(({ node }) => node.id === id)
}

function requireRemovable({ name, services, nodes }: VolumeListEntry, isForced: boolean): void {
  const downNode = nodes.find(({ isUp }) => !isUp)
  const [service, other] = services
  const hint = downNode && service && !other ? `; ${replaceAdvice(service)}` : ''
  if (service) throw inUse(name, `service ${services.join(', ')}`, hint)
  if (downNode && !isForced)
    throw new StatusError(
      'FailedPrecondition',
      `remove ${name}: node ${downNode.name}, which holds the volume's data, is down; use -f to remove the volume and leave the data on that node`,
    )
}

async function removeRecord({ control }: Backend, id: string, force: boolean): Promise<void> {
  await control.removeVolume({ id, force }).catch((error: unknown) => {
    if (hasCode(error, 'FailedPrecondition')) throw inUse(id, error.message)
    if (!hasCode(error, 'NotFound')) throw error
  })
}

/** The managers know no user of the volume, but the task history keeps stopped containers. */
function heldByTasks(name: string, response: NodeResponse): StatusError {
  const { code, message } = errorOfResponse(response)
  const list = `docker ps -a --filter volume=${name}`
  return new StatusError(
    code,
    `${message}; the container of a stopped task also counts: find it with "${list}", and remove it with "docker rm"`,
  )
}

/** Creates the "volume is in use" error with Docker's exact message. */
function inUse(name: string, by: string, hint = ''): StatusError {
  return new StatusError('AlreadyExists', `remove ${name}: volume is in use - [${by}]${hint}`)
}
