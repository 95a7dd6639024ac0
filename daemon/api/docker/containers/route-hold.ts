// Stops and starts a container without failing the requests of its routes.
import { sleep } from '../../../../runtime/clock.ts'
import { isServing } from '../../../../services/task/task.ts'
import { DRAIN_WAIT_MS } from '../../../../services/task/shutdown.ts'
import type { HttpResponse } from '../../http/response.ts'
import type { Backend } from '../backend.ts'
import type { DockerApiCall } from '../call.ts'
import { forward } from '../engines/forward.ts'
import type { ContainerLocation } from './owner.ts'
import { untilServed } from './served.ts'

/** Forwards the action to the engine, once the proxies hold the container's requests. */
export async function forwardWithHold(
  backend: Backend,
  call: DockerApiCall,
  action: 'restart' | 'start' | 'stop',
  { node, id, container, task }: ContainerLocation,
): Promise<HttpResponse> {
  const send = (): Promise<HttpResponse> =>
    forward(backend, call, node, `/containers/${id}/${action}`)
  if (!container || !task?.routePorts.length) return send()
  if (action === (isServing(task) ? 'start' : 'stop')) return send()
  // The container must stop and start even if the managers cannot store the hold.
  const hold = (holdRoutes: boolean): Promise<unknown> =>
    backend.control.updateContainer({ id: container.id, holdRoutes }).catch(() => undefined)
  await hold(true)
  let response: HttpResponse | undefined
  try {
    if (isServing(task)) {
      await untilServed(backend, call, container.id)
      await sleep(backend.clock, DRAIN_WAIT_MS, call.signal)
    }
    response = await send()
    return response
  } finally {
    if (!response || response.status >= 400) await hold(false)
  }
}
