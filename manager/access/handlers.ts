import type { Caller, HandlersOf } from '../../proto/service.ts'
import { RateLimit } from '../../runtime/rate-limit.ts'
import { ALL_PERMISSIONS, ALL_STACKS } from '../../services/permissions/permissions.ts'
import { authoredBy } from './caller-store.ts'
import type { AccessDeps } from './deps.ts'
import { createCredential, listCredentials, noteUse, removeCredential } from './credentials.ts'
import { PASSWORD_ATTEMPTS, Passwords } from './password.ts'
import { principalOf } from './principal.ts'
import { createRole, listRoles, removeRole, updateRole } from './roles.ts'
import { openSession } from './sessions.ts'
import { changePassword, createUser, listUsers, removeUser, updateUser } from './users.ts'

/** Excludes `listAudit`, which the daemon implements because it owns the audit log. */
export type AccessHandlers = Omit<HandlersOf<'Access'>, 'listAudit'>

/** Methods that every manager handles locally, so that the console can open without a leader. */
export const LOCAL_ACCESS_METHODS = ['whoAmI', 'listAudit'] as const

/** Handlers for the Access service. All methods except LOCAL_ACCESS_METHODS run on the leader. */
export function accessHandlers(deps: AccessDeps): AccessHandlers {
  const passwords = new Passwords(deps.random, deps.registry)
  const { store, clock } = deps
  const attempts = new RateLimit(clock, PASSWORD_ATTEMPTS)
  const read = async <T>(query: () => T): Promise<T> => {
    await deps.current?.()
    return query()
  }
  const depsFor = ({ nodeId }: Caller): AccessDeps => ({
    ...deps,
    store: authoredBy(store, nodeId),
  })
  return {
    async whoAmI(_request, { person: claim }) {
      if (!claim)
        return { name: 'root', grants: [{ rights: [...ALL_PERMISSIONS], stacks: [ALL_STACKS] }] }
      const { name, roles, rights, credential } = store.view(tx =>
        principalOf(tx, claim.credentialId, clock.now()),
      )
      return {
        name,
        roles: [...roles],
        grants: [...rights.grants],
        credentialId: credential.id,
        userId: credential.spec?.userId ?? '',
        expiresAtMs: credential.spec?.expiresAtMs ?? 0,
      }
    },
    listUsers: () => read(() => listUsers(deps)),
    createUser: (request, caller) => createUser(depsFor(caller), passwords, request, caller),
    updateUser: (request, caller) => updateUser(depsFor(caller), passwords, request, caller),
    removeUser: (request, caller) => removeUser(depsFor(caller), request, caller),
    changePassword: (request, caller) =>
      changePassword(depsFor(caller), passwords, attempts, request, caller),
    listRoles: () => read(() => listRoles(deps)),
    createRole: (request, caller) => createRole(depsFor(caller), request, caller),
    updateRole: (request, caller) => updateRole(depsFor(caller), request, caller),
    removeRole: (request, caller) => removeRole(depsFor(caller), request),
    listCredentials: (_request, caller) => read(() => listCredentials(deps, caller)),
    createCredential: (request, caller) => createCredential(depsFor(caller), request, caller),
    removeCredential: (request, caller) => removeCredential(depsFor(caller), request, caller),
    openSession: (request, caller) => openSession(depsFor(caller), passwords, request),
    noteUse: (request, caller) => noteUse(depsFor(caller), request),
  }
}
