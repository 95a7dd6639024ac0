// The engine rejects a CPU limit above its host's number of cores (moby#40303). A limit is only a
// ceiling, and a cluster's nodes differ in size, so such a limit is lowered instead.
import type { JsonObject } from '../../../runtime/json.ts'
import { formatNanoCpus } from '../../resource/parse.ts'

export interface CappedResources {
  readonly resources: JsonObject
  readonly warnings: readonly string[]
}

/**
 * @param resources a HostConfig, or the body of a container update
 * @param nodeNanoCpus the node's capacity, or 0 if it is unknown
 */
export function capCpuLimit(resources: JsonObject, nodeNanoCpus: number): CappedResources {
  const limit = resources['NanoCpus']
  if (typeof limit !== 'number' || nodeNanoCpus === 0 || limit <= nodeNanoCpus)
    return { resources, warnings: [] }
  const warning = `the limit of ${formatNanoCpus(limit)} CPUs was lowered to the ${formatNanoCpus(nodeNanoCpus)} that the node has`
  return { resources: { ...resources, NanoCpus: nodeNanoCpus }, warnings: [warning] }
}
