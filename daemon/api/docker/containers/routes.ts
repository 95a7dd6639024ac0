import type { Backend } from '../backend.ts'
import { copyToBuilder } from '../images/build.ts'
import { publishNames, requestedName } from '../images/tags.ts'
import { forward } from '../engines/forward.ts'
import { type DockerRoute, route } from '../router.ts'
import { attachRoutes } from './attach.ts'
import { connectionRoutes } from './connect.ts'
import { createContainer } from './create.ts'
import { execRoutes } from './exec.ts'
import { listContainers } from './list.ts'
import { oneContainerRoutes } from './one.ts'
import { locateContainer } from './owner.ts'
import { portForwardRoute } from './port-forward.ts'
import { containerPruneRoute } from './prune.ts'

/**
 * Cluster-wide container routes. The managers schedule new containers, lists are merged from all
 * engines, and requests for a single container are forwarded to its node.
 */
export function containerRoutes(backend: Backend): readonly DockerRoute[] {
  return [
    route('GET', '/containers/json', call => listContainers(backend, call)),
    route('POST', '/containers/create', call => createContainer(backend, call)),
    containerPruneRoute(backend),
    // The committed image is created on the node that runs the container.
    route('POST', '/commit', async call => {
      const { node, id } = await locateContainer(backend, call, call.text('container'))
      const query = new URLSearchParams(call.query)
      query.set('container', id)
      const response = await forward(backend, call, node, '/commit', query)
      const image = requestedName(call)
      if (response.status !== 201 || image === '') return response
      const warning = await copyToBuilder(backend, call, image, node)
      await publishNames(backend, call, node, [image])
      return { ...response, headers: { ...response.headers, ...warning } }
    }),
    ...attachRoutes(backend),
    ...connectionRoutes(backend),
    ...execRoutes(backend),
    portForwardRoute(backend),
    ...oneContainerRoutes(backend),
  ]
}
