// Filters responses to what a user may see, based on the type of each field. Objects that the user
// may not view are omitted from lists, and reported as not found when requested individually.
import { infoOf, type MessageInfo, type MessageType } from '../../proto/codec.ts'
import {
  type Credential,
  type Event,
  v1,
  type VolumeUsers,
  type WatchMessage,
} from '../../proto/index.ts'
import { hidden } from '../../services/permissions/field.ts'
import { EVENT } from '../../services/permissions/rollout.ts'
import { DESCRIPTORS, KINDS } from '../../services/kinds/descriptors.ts'
import { hide, redact } from '../../services/kinds/redact.ts'
import { ALL_PERMISSIONS } from '../../services/permissions/permissions.ts'
import { ownerOf } from '../state/owner.ts'
import type { Kind, ReadTx, StoreObject } from '../state/store/types.ts'
import { allowsHostName } from './host-names.ts'
import { isOwnCredential } from './own-credentials.ts'
import type { Principal } from './principal.ts'
import { HiddenObjectError } from './require.ts'

const KIND_OF_TYPE = new Map(KINDS.map(kind => [infoOf(v1.StoreAction).nested[kind], kind]))

type Visible = (tx: ReadTx, user: Principal, message: never) => boolean

/** Messages that describe an object without containing it. */
const DESCRIPTIONS: Readonly<Record<string, Visible>> = {
  Event: mayViewEvent,
  VolumeUsers: (tx, user, { volumeId }: VolumeUsers) => mayViewId(tx, user, 'volume', volumeId),
}

/**
 * Each event records the owner of its object, because the event may outlive the object. An event
 * without an owner is visible if its object is.
 */
export function mayViewEvent(tx: ReadTx, user: Principal, event: Event): boolean {
  const { owner, kind, objectId } = event
  if (owner !== '') return user.rights.allows('view', owner)
  return mayViewId(tx, user, kind as Kind, objectId)
}

function mayViewId(tx: ReadTx, user: Principal, kind: Kind, id: string): boolean {
  if (user.rights.allowsAllStacks('view')) return true
  const object = tx.get(kind, id)
  return object !== undefined && mayView(tx, user, kind, object)
}

export function mayView(tx: ReadTx, user: Principal, kind: Kind, object: StoreObject): boolean {
  const { rights, credential } = user
  switch (DESCRIPTORS[kind].visibility) {
    case 'owner':
      return rights.allows('view', ownerOf(tx, kind, object))
    case 'cluster':
      return rights.allowsAnyStack('view')
    case 'hosts':
      return rights.allowsAllStacks('view')
    case 'routes':
      return allowsHostName(tx, user, 'view', object.id)
    case 'administrators': {
      const isOwn =
        kind === 'credential'
          ? isOwnCredential(tx, user, object as Credential)
          : kind === 'user' && object.id === credential.spec?.userId
      return isOwn || rights.allowsAllStacks('people')
    }
  }
}

/** @throws HiddenObjectError when the response is an object that the user may not view */
export function filterResponse(
  tx: ReadTx,
  user: Principal,
  type: MessageType,
  response: object,
  what: string,
): object {
  if (ALL_PERMISSIONS.every(permission => user.rights.allowsAllStacks(permission))) return response
  const result = filterMessage(tx, user, infoOf(type), response)
  if (result) return result
  throw new HiddenObjectError(what)
}

/** Filters a watch message. Returns undefined if the user may not see any of its events. */
export function filterChanges(
  tx: ReadTx,
  user: Principal,
  message: WatchMessage,
): WatchMessage | undefined {
  const result = filterResponse(tx, user, v1.WatchMessage, message, '') as WatchMessage
  return result.events.length > 0 || message.events.length === 0 ? result : undefined
}

/**
 * Filters a message for a user. Returns undefined if the user may not view the object in question,
 * which may be the message itself, an object that the message describes, or an object that it
 * directly contains.
 */
function filterMessage(
  tx: ReadTx,
  user: Principal,
  { name, nested }: MessageInfo,
  message: object,
): object | undefined {
  const kind = KIND_OF_TYPE.get(name)
  if (kind) {
    const object = message as StoreObject
    if (!mayView(tx, user, kind, object)) return undefined
    const owner = DESCRIPTORS[kind].visibility === 'owner' ? ownerOf(tx, kind, object) : '*'
    return user.rights.allows('secrets', owner) ? redact(kind, object) : hide(kind, object)
  }
  if (DESCRIPTIONS[name]?.(tx, user, message as never) === false) return undefined
  if (name === 'Event') return hidden(EVENT, message as Event)
  const result: Record<string, unknown> = { ...message }
  for (const [field, typeName] of Object.entries(nested)) {
    const [value, type] = [result[field], infoOf(v1[typeName as 'Task'])]
    if (!value) continue
    result[field] = Array.isArray(value)
      ? value.flatMap(item => filterMessage(tx, user, type, item) ?? [])
      : filterMessage(tx, user, type, value)
    if (!result[field]) return undefined
  }
  return result
}
