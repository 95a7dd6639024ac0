// The route behind `skein port-forward`. See services/docker/port-forward.ts for the protocol.
import { StatusError } from '../../../../runtime/errors.ts'
import { NODE_FORWARD_ROUTE, tcpPortOf } from '../../../../services/docker/port-forward.ts'
import { done } from '../../http/response.ts'
import type { Backend } from '../backend.ts'
import { type DockerRoute, route } from '../router.ts'
import { locateContainer } from './owner.ts'

export function portForwardRoute(backend: Backend): DockerRoute {
  return route('POST', '/_skein/containers/{id+}/port-forward', async call => {
    const port = tcpPortOf(call.text('port'))
    if (port === undefined)
      throw new StatusError('InvalidArgument', 'port must be a number between 1 and 65535')
    await call.bytes()
    const { node, id } = await locateContainer(backend, call, call.id)
    const path = `${NODE_FORWARD_ROUTE}container=${id}&port=${port}`
    const request = { method: 'POST', path, headers: {}, upgrade: call.isUpgrade }
    const { status, headers, output, input } = await backend.engines.call(
      node.id,
      request,
      call.signal,
    )
    if (input) return { status, headers, stream: output, input }
    output.resume()
    return done(204)
  })
}
