// Recovers an edit through the routes of the local socket, because its user may have no session.
import type { SkeinNode } from '../../../node/node.ts'
import type { ListenerDeps } from '../../deps.ts'
import { backend } from '../../docker/backend.ts'
import { dockerBackend, nodeRouters } from '../../docker/node-routes.ts'
import { InternalDockerClient } from './client.ts'
import { recoverEdit } from './settle.ts'

export function editRecoverer(node: SkeinNode, deps: ListenerDeps): (id: string) => Promise<void> {
  const { clock } = deps
  const { cluster } = nodeRouters(node, deps)
  const { control } = backend(dockerBackend(node, deps))
  const docker = new InternalDockerClient(call => {
    const { route, params } = cluster.find(call.method, call.path)
    return route.handle(call.with({ params }))
  }, clock)
  return id => recoverEdit({ docker, control, clock }, id)
}
