// Resolves the targets of a request for history, which may also be stacks, or services and tasks
// that only the nodes' archives remember.
import { make } from '../../../proto/codec.ts'
import { type LogSelector, type LogsRequest, v1 } from '../../../proto/index.ts'
import { StatusError, hasCode } from '../../../runtime/errors.ts'
import { hasIdForm } from '../../../services/kinds/id-reference.ts'
import { ALL_STACKS, matches } from '../../../services/permissions/permissions.ts'
import { ownerOf } from '../../state/owner.ts'
import { nameOf } from '../../state/store/kinds.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { type LogTargets, requireTargetCount, resolveTargets, workloadsOf } from './targets.ts'

const MAX_GREP_CHARACTERS = 1_000

export interface HistoryTargets extends LogTargets {
  /** The targets that are not an existing service or task. Each may be a stack. */
  readonly names: readonly string[]
  /** The names and stacks that are an error unless a node has logs for them. */
  readonly unknown: readonly string[]
  readonly selectors: readonly LogSelector[]
}

export const wantsHistory = ({ history, stacks, query }: LogsRequest): boolean =>
  history || stacks.length > 0 || (query?.grep ?? '') !== ''

/**
 * Separates the targets that `resolve` finds from the remaining names. A service or container takes
 * precedence over a stack of the same name, and any name over an ID prefix.
 * @param resolve returns the target's IDs, and throws StatusError NotFound if there is none
 */
export function splitTargets(
  tx: ReadTx,
  { targets, stacks, resumed }: LogsRequest,
  resolve: (target: string) => readonly string[],
): { readonly ids: readonly string[]; readonly names: readonly string[] } {
  requireTargetCount(targets.length + stacks.length, resumed)
  if ([...targets, ...stacks].includes(''))
    throw new StatusError('InvalidArgument', 'logs: a name must not be empty')
  const ids: string[] = []
  const names: string[] = []
  for (const target of targets) {
    const isName =
      tx.byName('container', target).length > 0
        ? !hasIdForm(target) && !target.includes('.')
        : workloadsOf(tx, [target]).length > 0
    try {
      if (isName && tx.byName('service', target).length === 0) names.push(target)
      else ids.push(...resolve(target))
    } catch (error) {
      if (!hasCode(error, 'NotFound')) throw error
      names.push(target)
    }
  }
  return { ids, names }
}

export function resolveHistoryTargets(tx: ReadTx, request: LogsRequest): HistoryTargets {
  const { grant, query, resumed } = request
  const grep = query?.grep ?? ''
  if (grep.length > MAX_GREP_CHARACTERS || grep.includes('\n'))
    throw new StatusError(
      'InvalidArgument',
      `logs: the text to search for must be one line of at most ${MAX_GREP_CHARACTERS} characters`,
    )
  const { ids, names } = grant
    ? { ids: request.targets, names: grant.names }
    : splitTargets(tx, request, target => {
        const { serviceIds, taskIds } = resolveTargets(tx, [target])
        return [...serviceIds, ...taskIds]
      })
  const { owners, cutoffs } = grant ?? { owners: [ALL_STACKS], cutoffs: [] }
  const { serviceIds, taskIds } = resolveTargets(tx, ids, true)
  const named = [...names, ...request.stacks]
  const stacks = named.filter(name => owners.some(pattern => matches(pattern, name)))
  const services = [...serviceIds].map(id => tx.resolve('service', id))
  const selectors = [
    ...services.flatMap(service => [
      { serviceId: service.id, owners: [ALL_STACKS] },
      // Earlier services of this name, unless they belonged to another stack.
      { name: nameOf('service', service), stack: ownerOf(tx, 'service', service), owners, cutoffs },
    ]),
    ...names.map(name => ({ name, owners, cutoffs })),
    ...stacks.map(stack => ({ stack, owners, cutoffs })),
  ]
  const exists = (name: string): boolean =>
    stacks.includes(name) && workloadsOf(tx, [name]).length > 0
  return {
    serviceIds,
    taskIds,
    stacks,
    names,
    unknown: resumed ? [] : named.filter(name => !exists(name)),
    selectors: selectors.map(selector => make(v1.LogSelector, selector)),
  }
}
