// Reports volumes that an engine has with another driver or other options than the Compose file.
import type { Volume } from '../../proto/index.ts'
import { STACK_LABEL } from '../compose/stack.ts'
import { namesText } from '../format/counted.ts'
import { displayName, nodeName } from '../kinds/object-names.ts'
import { recreateAdvice } from '../data/volume-driver.ts'
import type { Finding } from './problem.ts'
import type { NodesById } from './replicas.ts'

export function outdatedOptionsFinding(volume: Volume, nodes: NodesById): Finding | undefined {
  const { spec, owner, outdatedNodeIds } = volume
  const names = outdatedNodeIds.flatMap(id => nodes.get(id) ?? []).map(nodeName)
  if (!spec || names.length === 0) return undefined
  return {
    code: 'volume-outdated',
    message: `has another driver or other driver options on ${namesText(names)} than its Compose file declares`,
    remedy: recreateAdvice(
      displayName(volume),
      spec.annotations?.labels[STACK_LABEL] ?? owner,
      spec,
    ),
    nodes: names,
  }
}
