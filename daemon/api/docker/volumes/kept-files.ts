// A global service's project files outlive it like a named volume, and are pruned like one.
import type { Service } from '../../../../proto/index.ts'
import { asObject } from '../../../../runtime/json.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import { keptFilesRequest } from '../../../engine/kept-files.ts'
import type { Backend } from '../backend.ts'
import type { DockerApiCall } from '../call.ts'
import { type NodeResponse, requestNode } from '../engines/request.ts'
import { SERVICE_NAME } from '../../../../agent/executor/docker/labels.ts'

const LIMIT_MS = 30_000

/** Adds the directories that the node has removed to its response to a volume prune. */
export async function withKeptFilesPruned(
  backend: Backend,
  call: DockerApiCall,
  response: NodeResponse,
  services: readonly Service[],
): Promise<NodeResponse> {
  const { node, status } = response
  if (status !== 200) return response
  // After a cluster restore, a container may belong to a service that the managers do not have.
  const listed = await requestNode(backend, call, node, '/containers/json?all=1', {
    limitMs: LIMIT_MS,
  })
  if (!Array.isArray(listed.json)) return response
  const used = listed.json
    .map(container => asObject(asObject(container)['Labels'])[SERVICE_NAME])
    .filter(name => typeof name === 'string')
  const path = keptFilesRequest([...new Set([...services.map(each => nameOf(each)), ...used])])
  const { json } = await requestNode(backend, call, node, path, {
    method: 'POST',
    limitMs: LIMIT_MS,
  })
  if (!Array.isArray(json)) return response
  const pruned = asObject(response.json)
  return {
    ...response,
    json: { ...pruned, VolumesDeleted: [pruned['VolumesDeleted'] ?? [], json].flat() },
  }
}
