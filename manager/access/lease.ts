// Keeps checking a long-running request's authorization. A lease records the permissions that the
// request relied on, together with the stacks that its objects belonged to, and rechecks them until
// the request completes. Removing an object therefore does not terminate the request.
import type { Caller } from '../../proto/service.ts'
import type { Clock } from '../../runtime/clock.ts'
import { StatusError, toStatusError } from '../../runtime/errors.ts'
import { type Permission, PermissionSet } from '../../services/permissions/permissions.ts'
import { ownerOf } from '../state/owner.ts'
import type { Kind, Store } from '../state/store/types.ts'
import { type Principal, principalOf } from './principal.ts'
import { permissionDenied } from './require.ts'

export interface PermissionLeaseDeps {
  readonly store: Store
  readonly clock: Clock
  /**
   * Returns whether this manager is the leader or is in contact with it. Set this for requests that
   * would keep delivering data while the manager is partitioned, because a partitioned manager is
   * not notified when a permission is revoked.
   */
  readonly hasLeader?: (() => boolean) | undefined
}

/** Interval at which the permissions of a running request are checked again. */
const RECHECK_MS = 500
/**
 * How long a request may continue while no leader is reachable. This is long enough for several
 * elections, and short enough that revoking a permission still takes effect within 5 s.
 */
const LEADERLESS_MS = 2_500

interface UsedPermission {
  readonly permission: Permission
  /**
   * The stack for which the permission was checked, or undefined if the check applied to any stack.
   */
  readonly stack: string | undefined
}

interface UsedObject {
  readonly permission: Permission
  readonly kind: Kind
  readonly id: string
}

/**
 * Makes the user's permission lease, if there is one, track changes to an object's owner. This is
 * needed because a service and its tasks can be moved to another stack while a request is running.
 */
export function followOwner(
  { rights }: Principal,
  permission: Permission,
  kind: Kind,
  id: string,
): void {
  if (rights instanceof RecordingPermissionSet) rights.objects.push({ permission, kind, id })
}

export class PermissionLease {
  /**
   * The user for whom the request is authorized. Permission checks that succeed before watch() is
   * called are recorded.
   */
  readonly person: Principal
  readonly #deps: PermissionLeaseDeps
  readonly #credentialId: string
  readonly #permissions: RecordingPermissionSet
  #current: Principal

  /** @throws StatusError Unauthenticated */
  constructor(deps: PermissionLeaseDeps, caller: Caller) {
    this.#deps = deps
    this.#credentialId = caller.person?.credentialId ?? ''
    this.#current = this.#lookUp()
    this.#permissions = new RecordingPermissionSet(this.#current.rights.grants)
    this.person = { ...this.#current, rights: this.#permissions }
  }

  /** The user's permissions as of the latest check, for filtering what a stream delivers. */
  get current(): Principal {
    return this.#current
  }

  /**
   * Calls `revoked` once if the credential becomes invalid or a recorded permission is revoked.
   * @param what describes the request in the error message, for example "the log stream of web"
   * @returns a function that stops watching
   */
  watch(what: string, revoked: (error: StatusError) => void): () => void {
    const { clock, hasLeader } = this.#deps
    const used = this.#permissions.finish()
    let leaderLostMs: number | undefined
    const check = (): void => {
      try {
        this.#current = this.#lookUp()
        for (const each of used) requireStillGranted(this.#current, each, what)
        for (const each of this.#permissions.objects) this.#requireOwner(each, what)
        const nowMs = clock.monotonic()
        leaderLostMs = (hasLeader?.() ?? true) ? undefined : (leaderLostMs ?? nowMs)
        if (nowMs - (leaderLostMs ?? nowMs) >= LEADERLESS_MS) throw leaderLostError(what)
      } catch (error) {
        return revoked(toStatusError(error))
      }
      cancel = clock.after(RECHECK_MS, check)
    }
    let cancel = clock.after(RECHECK_MS, check)
    return () => cancel()
  }

  #requireOwner({ permission, kind, id }: UsedObject, what: string): void {
    const owner = this.#deps.store.view(tx => {
      const object = tx.get(kind, id)
      return object && ownerOf(tx, kind, object)
    })
    if (owner !== undefined && !this.#current.rights.allows(permission, owner))
      throw permissionDenied(
        this.#current,
        permission,
        what,
        '',
        `the ${kind} now belongs to another stack`,
      )
  }

  #lookUp(): Principal {
    const { store, clock } = this.#deps
    return store.view(tx => principalOf(tx, this.#credentialId, clock.now()))
  }
}

class RecordingPermissionSet extends PermissionSet {
  readonly objects: UsedObject[] = []
  #used: Map<string, UsedPermission> | undefined = new Map()

  override allows(permission: Permission, stack: string): boolean {
    return super.allows(permission, stack) && this.#record(permission, stack)
  }

  override allowsAnyStack(permission: Permission): boolean {
    return super.allowsAnyStack(permission) && this.#record(permission, undefined)
  }

  /**
   * Stops recording and returns the permissions that were used. Stack-specific permissions come
   * first, because they produce a more helpful error message.
   */
  finish(): readonly UsedPermission[] {
    const used = [...(this.#used?.values() ?? [])]
    this.#used = undefined
    return used.toSorted((a, b) => Number(a.stack === undefined) - Number(b.stack === undefined))
  }

  #record(permission: Permission, stack: string | undefined): true {
    this.#used?.set(`${permission} ${stack}`, { permission, stack })
    return true
  }
}

function requireStillGranted(
  user: Principal,
  { permission, stack }: UsedPermission,
  what: string,
): void {
  const { rights } = user
  if (stack === undefined ? rights.allowsAnyStack(permission) : rights.allows(permission, stack))
    return
  throw permissionDenied(user, permission, what, stack)
}

function leaderLostError(what: string): StatusError {
  return new StatusError(
    'Unavailable',
    `${what} was closed: this manager has had no leader for ${LEADERLESS_MS / 1_000} s and cannot verify your permissions; try another manager`,
  )
}
