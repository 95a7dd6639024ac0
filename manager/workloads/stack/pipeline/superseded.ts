import { successorName } from '../../../allocator/replaced-networks.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import type { DeclaredStack } from '../model/declared.ts'
import { type PartKind, partsOf, declaredNameOf } from '../model/labels.ts'

/**
 * Returns the IDs of superseded secret and config versions, and of replaced networks.
 * They are removed even without `prune`, because no Compose file refers to them.
 * @param kept IDs of the versions that the deploy uses
 */
export function supersededParts(
  tx: ReadTx,
  { name: stack, secrets, configs }: DeclaredStack,
  kept: Readonly<Record<PartKind, ReadonlySet<string>>>,
): ReadonlySet<string> {
  const sources = {
    secret: new Set(secrets.map(({ name }) => name)),
    config: new Set(configs.map(({ name }) => name)),
  }
  return new Set([
    ...partsOf(tx, 'network', stack).flatMap(each => (successorName(each) ? each.id : [])),
    ...(['secret', 'config'] as const).flatMap(kind =>
      partsOf(tx, kind, stack)
        .filter(each => sources[kind].has(declaredNameOf(each)) && !kept[kind].has(each.id))
        .map(each => each.id),
    ),
  ])
}
