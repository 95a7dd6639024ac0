// A container that Compose has created to replace another one has that container's addresses. If it
// is started while the other one exists, as after an interrupted `compose up`, it gets new ones.
import { sleep } from '../../../../runtime/clock.ts'
import { hasCode, StatusError } from '../../../../runtime/errors.ts'
import { asObject } from '../../../../runtime/json.ts'
import { specName } from '../../../../services/kinds/object-names.ts'
import type { Backend } from '../backend.ts'
import type { DockerApiCall } from '../call.ts'
import { errorOfResponse, requestNode } from '../engines/request.ts'
import type { ContainerLocation } from './owner.ts'

const NODE_LIMIT_MS = 30_000
const POLL_MS = 100

/**
 * Waits until the container has addresses in its engine that no other container uses.
 * @throws StatusError Unknown if its static address is in use, or DeadlineExceeded
 */
export async function claimAddresses(
  backend: Backend,
  call: DockerApiCall,
  owner: ContainerLocation,
): Promise<void> {
  const { control, clock } = backend
  const { container, task: before } = owner
  if (!container || !before?.addressGroup || before.status?.container?.state !== 'created') return
  await control.updateContainer({ id: container.id, claimAddresses: true }).catch(asEngineError)
  const { task } = await control.getContainer({ id: container.id })
  const deadlineMs = clock.monotonic() + NODE_LIMIT_MS
  // An earlier call may have changed the addresses, so only the engine knows if they are in effect.
  for (;;) {
    const present = await engineAddresses(backend, call, owner)
    if (task?.networks.every(({ address }) => present.includes(address))) return
    if (clock.monotonic() >= deadlineMs)
      throw new StatusError(
        'DeadlineExceeded',
        `the node of container ${specName(container.spec)} did not apply its new address within ${NODE_LIMIT_MS} ms`,
      )
    await sleep(clock, POLL_MS, call.signal)
  }
}

function asEngineError(cause: unknown): never {
  if (!hasCode(cause, 'ResourceExhausted')) throw cause
  throw new StatusError('Unknown', `failed to set up container networking: ${cause.message}`, {
    cause,
  })
}

async function engineAddresses(
  backend: Backend,
  call: DockerApiCall,
  { node, id }: ContainerLocation,
): Promise<readonly unknown[]> {
  const response = await requestNode(backend, call, node, `/containers/${id}/json`)
  if (response.status !== 200) throw errorOfResponse(response)
  const networks = asObject(asObject(asObject(response.json)['NetworkSettings'])['Networks'])
  return Object.values(networks).map(each => asObject(asObject(each)['IPAMConfig'])['IPv4Address'])
}
