// The stacks that are sealed copies, as the feed reports them.
import { computed } from '@preact/signals'
import type { Stack, StackClone } from '../../proto/index.ts'
import { nameOf } from '../../services/kinds/object-names.ts'
import { tables } from './store.ts'

export type SealedCopy = Stack & { readonly clone: StackClone }

/** By name. */
export const sealedCopies = computed(
  (): ReadonlyMap<string, SealedCopy> =>
    new Map(
      [...tables.stack.value.values()]
        .filter((stack): stack is SealedCopy => Boolean(stack.clone))
        .map(stack => [nameOf(stack), stack]),
    ),
)

export const isSealedCopy = (stack: string): boolean => sealedCopies.value.has(stack)
