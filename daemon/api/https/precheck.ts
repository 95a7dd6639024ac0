import { principalOf } from '../../../manager/access/principal.ts'
import { permissionDenied } from '../../../manager/access/require.ts'
import type { Store } from '../../../manager/state/store/types.ts'
import type { Caller } from '../../../proto/service.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { OBJECT_NAME_MAX } from '../../../services/kinds/names.ts'
import { type Audit, auditRejection, callAt } from '../audit/audit.ts'
import { ruleOf } from '../rpc/authorize.ts'

interface PrecheckDeps {
  readonly store: () => Store
  readonly clock: Clock
  readonly audit: Audit
}

/**
 * Rejects a user who lacks a method's permission, before the request is parsed. It uses this
 * manager's state, and the leader still authorizes the call.
 * @param path a method, such as `/skein.v1.Control/DeployStack`
 * @param stack the stack, if it is already known. Otherwise, any stack is sufficient.
 * @throws StatusError PermissionDenied, which is recorded in the audit log
 */
export type Precheck = (path: string, caller: Caller, stack?: string) => void

export function createPrecheck({ store, clock, audit }: PrecheckDeps): Precheck {
  return (path, caller, stack = '') => {
    const rule = ruleOf(path)
    if (typeof rule === 'string') return
    const [permission] = rule
    const user = store().view(tx => principalOf(tx, caller.person?.credentialId ?? '', clock.now()))
    const name = stack.slice(0, OBJECT_NAME_MAX)
    if (name ? user.rights.allows(permission, name) : user.rights.allowsAnyStack(permission)) return
    const call = callAt(path, { name }, caller)
    const error = permissionDenied(user, permission, name ? `stack ${name}` : call.action, name)
    auditRejection(audit, call, error)
    throw error
  }
}
