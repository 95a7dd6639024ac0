// A global service's project files outlive it like a named volume, and are pruned like one.
import type { Service } from '../../../../proto/index.ts'
import { asObject } from '../../../../runtime/json.ts'
import { runsEarlierRelease } from '../../../../services/model/node.ts'
import { nameOf } from '../../../../services/model/object-names.ts'
import { keptFilesRequest } from '../../../engine/kept-files.ts'
import type { Backend } from '../backend.ts'
import type { DockerApiCall } from '../call.ts'
import { type NodeResponse, requestNode } from '../engines/request.ts'

const LIMIT_MS = 30_000

/** Adds the directories that the node has removed to its response to a volume prune. */
export async function withKeptFilesPruned(
  backend: Backend,
  call: DockerApiCall,
  response: NodeResponse,
  services: readonly Service[],
): Promise<NodeResponse> {
  const { node, status } = response
  if (status !== 200 || runsEarlierRelease(node)) return response
  const path = keptFilesRequest(services.map(service => nameOf(service)))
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
