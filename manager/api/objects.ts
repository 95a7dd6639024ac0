// Handlers shared by all object kinds. A response contains the object in a field named after its
// kind.
import type { IdSelection } from '../../proto/index.ts'
import { redact } from '../../services/kinds/redact.ts'
import type { Kind, ReadTx, StoreObject, Tables } from '../state/store/types.ts'
import type { ControlDeps } from './deps.ts'

export type ObjectResponse<K extends Kind> = Record<K, Tables[K]>

/** Builds the response for an object, with the fields that must stay on the managers redacted. */
export function responseWith<K extends Kind>(kind: K, object: Tables[K]): ObjectResponse<K> {
  return { [kind]: redact(kind, object) } as ObjectResponse<K>
}

/** Returns a handler that looks up an object by ID, name or ID prefix. */
export function getObject<K extends Kind>(kind: K) {
  return async ({ store }: ControlDeps, { id }: { readonly id: string }) => {
    const object = store.view<StoreObject>(tx => tx.resolve(kind, id))
    return responseWith(kind, object as Tables[K])
  }
}

export interface SelectingRequest {
  readonly selection?: IdSelection | null | undefined
}

export function selectedObjects<K extends Kind>(
  tx: ReadTx,
  kind: K,
  selection: SelectingRequest['selection'],
): readonly Tables[K][] {
  if (!selection) return tx.list(kind)
  return [...new Set(selection.ids)].map(id => tx.get(kind, id)).filter(each => each !== undefined)
}

export function listObjects<K extends Kind>(kind: K) {
  type Response = Record<`${K}s`, Tables[K][]>
  return async (
    { store }: ControlDeps,
    { selection }: SelectingRequest = {},
  ): Promise<Response> => {
    const objects = store.view(tx => selectedObjects(tx, kind, selection))
    return { [`${kind}s`]: objects.map(object => redact(kind, object)) } as Response
  }
}
