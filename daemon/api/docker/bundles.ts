// Serves a stack's large project files, which `skein stack export` downloads.
import { StatusError } from '../../../runtime/errors.ts'
import {
  BUNDLES_ROUTE,
  type ListedBundle,
  parseBundleKey,
} from '../../../services/project/bundle-transfer.ts'
import type { Backend } from './backend.ts'
import { streamed } from './engines/forward.ts'
import { findOnNodes } from './engines/request.ts'
import { type DockerRoute, route } from './router.ts'

export function bundleRoute(backend: Backend): DockerRoute {
  return route('GET', '/_skein/bundles/{id+}', async call => {
    const { stack } = parseBundleKey(call.id)
    const lists = await findOnNodes(backend, call, BUNDLES_ROUTE + stack)
    const holder = lists.find(({ json }) =>
      (json as readonly ListedBundle[] | undefined)?.some(
        each => each.key === call.id && each.isComplete,
      ),
    )
    if (!holder) throw new StatusError('NotFound', 'no ready node has a copy')
    const request = { method: 'GET', path: BUNDLES_ROUTE + call.id, headers: {} }
    return streamed(await backend.engines.call(holder.node.id, request, call.signal))
  })
}
