import type { GenericResource, Task } from '../../../proto/index.ts'
import { pluralize } from '../../../services/format/counted.ts'
import { demandOf, GPU_KIND, needsSomeGpu } from '../../../services/resource/demand.ts'
import { genericAmount } from '../../../services/resource/generic.ts'
import { insufficientResources } from '../../../services/resource/resource.ts'
import type { Filter } from './filter.ts'

/** Compares the task's reservations with the node's unreserved resources. Limits are ignored. */
export function resources(task: Task): Filter | undefined {
  const need = demandOf(task.spec)
  const someGpu = needsSomeGpu(task.spec)
  if (need.nanoCpus === 0 && need.memoryBytes === 0 && need.generic.length === 0 && !someGpu)
    return undefined
  const { nanoCpus, memoryBytes } = need
  const isPlain = need.generic.length === 0 && !someGpu
  return {
    name: 'resources',
    check(info) {
      if (isPlain && nanoCpus <= info.freeCpus && memoryBytes <= info.freeMemory) return undefined
      const missing = insufficientResources(need, info.available)
      if (someGpu && amount(info.node.description?.resources?.generic, GPU_KIND) === 0)
        return 'node has no GPU'
      if (missing.length === 0) return undefined
      const parts = missing.map(kind => {
        if (kind === 'cpu')
          return `cpu: ${need.nanoCpus / 1e9} requested, ${Math.max(0, info.available.nanoCpus) / 1e9} available`
        if (kind === 'memory')
          return `memory: ${mebibytes(need.memoryBytes)} requested, ${mebibytes(Math.max(0, info.available.memoryBytes))} available`
        return `${kind}: ${amount(need.generic, kind)} requested, ${amount(info.available.generic, kind)} available`
      })
      return `insufficient ${parts.join('; ')}`
    },
    explain: count => `insufficient resources on ${pluralize(count, 'node')}`,
  }
}

function amount(generic: readonly GenericResource[] | undefined, kind: string): number {
  const found = generic?.find(entry => entry.kind === kind)
  return found === undefined ? 0 : genericAmount(found)
}

function mebibytes(bytes: number): string {
  return `${Math.floor(bytes / 2 ** 20)} MiB`
}

/** Returns the task fields that the `resources` filter depends on. */
export function resourceInputs({ spec }: Task): string {
  const { nanoCpus, memoryBytes, generic } = demandOf(spec)
  const countable = generic.length > 0 ? JSON.stringify(generic) : ''
  return `${nanoCpus} ${memoryBytes} ${countable}${needsSomeGpu(spec) ? 'gpu' : ''}`
}
