import pLimit, { type LimitFunction } from 'p-limit'
import type { Caller } from '../../proto/service.ts'
import { authoredBy, storeFor } from '../access/caller-store.ts'
import { principalOf } from '../access/principal.ts'
import { authorOf } from './author.ts'
import { dryRunStore } from './stack/dry-run.ts'
import type { ControlDeps } from './deps.ts'

/** Wraps a handler as a service method that passes it the caller-specific dependencies. */
type Binding = <Request, Response>(
  handler: (deps: ControlDeps, request: Request, caller: Caller) => Promise<Response>,
) => (request: Request, caller: Caller) => Promise<Response>

/** The ways in which a handler of the Control service can run. */
export interface Bindings {
  /** Runs the handler immediately. */
  readonly call: Binding
  /** Runs the handler through `serialize`. */
  readonly serialized: Binding
  /** Confirms the leadership first, which prevents a deposed leader from serving stale reads. */
  readonly read: Binding
  /** Runs the handler on a store that commits nothing. */
  readonly dryRun: Binding
  /**
   * Serializes calls that depend on objects they read but do not write (such as the service that
   * owns a port, or the services attached to a network), because the store detects only conflicting
   * writes to the same object.
   */
  readonly serialize: LimitFunction
}

export function bindings(shared: ControlDeps): Bindings {
  const serialize = pLimit(1)
  const call: Binding = handler => (request, caller) =>
    handler(depsFor(shared, caller), request, caller)
  const serialized: Binding = handler => (request, caller) =>
    serialize(call(handler), request, caller)
  const read: Binding = handler => async (request, caller) => {
    await shared.current?.()
    return call(handler)(request, caller)
  }
  const dryRun: Binding = handler => (request, caller) =>
    handler(depsFor({ ...shared, store: dryRunStore(shared.store) }, caller), request, caller)
  return { call, serialized, read, dryRun, serialize }
}

/** Returns the dependencies for one call. `permits` is only set if the caller is a user. */
function depsFor(deps: ControlDeps, caller: Caller): ControlDeps {
  const { clock } = deps
  const store = authoredBy(storeFor(deps.store, clock, caller), authorOf(caller))
  const { person: principal } = caller
  if (!principal) return { ...deps, store }
  const permits: ControlDeps['permits'] = (permission, owner) => {
    const { rights } = deps.store.view(tx => principalOf(tx, principal.credentialId, clock.now()))
    return owner === undefined
      ? rights.allowsAnyStack(permission)
      : rights.allows(permission, owner)
  }
  return { ...deps, store, permits }
}
