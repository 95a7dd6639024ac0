// Managers of release 0.6 drop `Stack.clone` and `NetworkSpec.sealed`. After a downgrade and a
// second upgrade, only the constraint of its services still shows that a stack is a sealed copy.
import { make } from '../../proto/codec.ts'
import { type Network, type Stack, v1 } from '../../proto/index.ts'
import { nameOf } from '../../services/kinds/object-names.ts'
import { sealedSourceOf } from '../../services/seal/constraint.ts'
import { partsOf, stackOf } from '../revisions/stacks.ts'
import type { ReadTx, Tx } from '../state/store/types.ts'

interface UnsealedCopy {
  readonly stack: Stack
  readonly source: string
  readonly networks: readonly Network[]
}

export function hasUnsealedCopies(tx: ReadTx): boolean {
  return unsealedCopies(tx).length > 0
}

export function resealCopies(tx: Tx): void {
  for (const { stack, source, networks } of unsealedCopies(tx)) {
    const clone = make(v1.StackClone, { source, dataAtMs: stack.meta?.createdAtMs ?? 0 })
    if (!stack.clone) tx.update('stack', { ...stack, clone })
    for (const network of networks) {
      const spec = network.spec && { ...network.spec, sealed: true }
      tx.update('network', { ...network, spec }, { spec: true })
    }
  }
}

function unsealedCopies(tx: ReadTx): readonly UnsealedCopy[] {
  const sources = new Map(
    tx.list('service').flatMap(service => {
      const source = sealedSourceOf(service.spec)
      return source === undefined ? [] : [[stackOf(service), source] as const]
    }),
  )
  return tx.list('stack').flatMap(stack => {
    const source = sources.get(nameOf(stack))
    if (source === undefined) return []
    const networks = partsOf(tx, 'network', nameOf(stack)).filter(
      ({ spec }) => spec?.internal && !spec.sealed,
    )
    return stack.clone && networks.length === 0 ? [] : { stack, source, networks }
  })
}
