// Implements `docker start` and `restart`. The managers assign the ports, and the node's engine
// starts the container. The response is sent once the other nodes can resolve the container's name.
import { hasCode, StatusError } from '../../../../runtime/errors.ts'
import { specName } from '../../../../services/kinds/object-names.ts'
import type { HttpResponse } from '../../http/response.ts'
import type { Backend } from '../backend.ts'
import type { DockerApiCall } from '../call.ts'
import { claimAddresses } from './addresses.ts'
import { reportOriginals } from './files.ts'
import { type ContainerLocation, locateContainer } from './owner.ts'
import { untilServed } from './served.ts'
import { forwardWithHold } from './route-hold.ts'

/**
 * @param remove a callback that removes the container. Docker Engine likewise removes a `--rm`
 * container that fails to start.
 * @throws StatusError Unknown with Docker's error message if a port is in use
 */
export async function startContainer(
  backend: Backend,
  call: DockerApiCall,
  action: 'restart' | 'start',
  remove: () => Promise<unknown>,
): Promise<HttpResponse> {
  const owner = await locateContainer(backend, call, call.id)
  const { id, container } = owner
  await requireNetworks(backend, container)
  await claimAddresses(backend, call, owner)
  await reportOriginals(backend, call, owner)
  const publishes = (container?.spec?.ports.length ?? 0) > 0
  if (!container || !publishes) return startOnNode(backend, call, action, owner)
  const { control } = backend
  const reservePorts = (release: boolean): Promise<unknown> =>
    control.takePorts({ id: container.id, release })
  try {
    await reservePorts(false)
  } catch (error) {
    if (!hasCode(error, 'AlreadyExists')) throw error
    if (container.spec?.autoRemove) await remove()
    const name = specName(container.spec) || call.id
    throw new StatusError(
      'Unknown',
      `failed to set up container networking: driver failed programming external connectivity on endpoint ${name} (${id}): ${error.message}`,
      { cause: error },
    )
  }
  try {
    return await startOnNode(backend, call, action, owner)
  } finally {
    // Release the port reservation, because the running container now holds the ports itself.
    await reservePorts(true).catch(() => undefined)
  }
}

/**
 * Throws if one of the container's networks no longer exists. A network can be removed while its
 * containers are stopped.
 */
async function requireNetworks(
  { control }: Backend,
  container: ContainerLocation['container'],
): Promise<void> {
  for (const { target } of container?.spec?.task?.networks ?? [])
    await control.getNetwork({ id: target }).catch((error: unknown) => {
      if (!hasCode(error, 'NotFound')) throw error
      throw new StatusError(
        'Unknown',
        `failed to set up container networking: network ${target} not found`,
        { cause: error },
      )
    })
}

async function startOnNode(
  backend: Backend,
  call: DockerApiCall,
  action: 'restart' | 'start',
  owner: ContainerLocation,
): Promise<HttpResponse> {
  const { container } = owner
  const response = await forwardWithHold(backend, call, action, owner)
  if (response.status === 204 && container) await untilServed(backend, call, container.id)
  return response
}
