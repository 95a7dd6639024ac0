// Lists stacks.
import { make } from '../../../proto/codec.ts'
import { type Stack, type StackSummary, v1 } from '../../../proto/index.ts'
import { redact } from '../../../services/kinds/redact.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { PART_KINDS, stackOf } from '../../workloads/stack/model/labels.ts'
import type { ReadTx } from '../../state/store/types.ts'
import type { ControlDeps } from '../deps.ts'

/** Lists all stacks, including stacks that another client created and that exist only as labels. */
export async function listStacks(deps: ControlDeps): Promise<{ stacks: StackSummary[] }> {
  return deps.store.view(tx => {
    const summaries = new Map<string, Mutable<StackSummary>>()
    const of = (name: string): Mutable<StackSummary> => {
      return summaries.getOrInsertComputed(name, () =>
        make(v1.StackSummary, { stack: publicStack(tx, name) ?? unrecorded(name) }),
      )
    }
    for (const stack of tx.list('stack')) of(nameOf(stack))
    for (const kind of PART_KINDS) {
      for (const object of tx.list(kind)) {
        const name = stackOf(object)
        if (name === undefined) continue
        of(name)[`${kind}s`] += 1
        if ('stopped' in object && object.stopped) of(name).stopped = true
      }
    }
    return { stacks: [...summaries.values()] }
  })
}

export function publicStack(tx: ReadTx, name: string): Stack | undefined {
  const stack = tx.byName('stack', name)[0]
  return stack && redact('stack', stack)
}

/** Returns the record of a stack that exists only as labels. */
export function unrecorded(name: string): Stack {
  return make(v1.Stack, { spec: { annotations: { name } } })
}

type Mutable<T> = { -readonly [K in keyof T]: T[K] }
