// Limits what a handler can read through a reference in a request. Handlers validate before
// admission authorizes their writes, so an error may describe anything that they can read.
import type { Secret } from '../../proto/index.ts'
import { redact } from '../../services/kinds/redact.ts'
import { ownerOf } from '../state/owner.ts'
import type { Kind, ReadTx, StoreObject } from '../state/store/types.ts'
import { declaredAccess } from './admission.ts'
import type { Principal } from './principal.ts'
import { HiddenObjectError } from './require.ts'

/** The kinds that specs refer to by ID. */
const REFERENCED_KINDS: readonly Kind[] = ['network', 'secret', 'config']

/**
 * Returns a resolved object as a handler may see it. A secret includes its value only if the user
 * could also obtain the value by mounting the secret, or from a cluster backup.
 * @throws HiddenObjectError unless the user's stacks own or use the object
 */
export function readableBy(
  tx: ReadTx,
  { rights }: Principal,
  kind: Kind,
  object: StoreObject,
): StoreObject {
  if (!REFERENCED_KINDS.includes(kind)) return object
  const owner = ownerOf(tx, kind, object)
  if (rights.allows('deploy', owner) || rights.allowsAllStacks('cluster')) return object
  const isAccessible = (stack: string): boolean =>
    rights.allows('view', stack) || rights.allows('deploy', stack)
  if (!isAccessible(owner) && !isUsedIn(tx, object.id, isAccessible))
    throw new HiddenObjectError(`${kind} ${object.id}`)
  return kind === 'secret' ? redact('secret', object as Secret) : object
}

function isUsedIn(tx: ReadTx, id: string, includes: (stack: string) => boolean): boolean {
  return (['service', 'container'] as const).some(kind =>
    tx
      .list(kind)
      .some(
        workload =>
          includes(ownerOf(tx, kind, workload)) &&
          declaredAccess(kind, workload).references.some(each => 'id' in each && each.id === id),
      ),
  )
}
