// Who may set up a Git link, and which secrets a repository must not be able to mount.
import { make } from '../../proto/codec.ts'
import {
  type GitLink,
  type GitLinkSpec,
  type GitSecrets,
  type RoleSpec,
  type Secret,
  type TaskSpec,
  v1,
} from '../../proto/index.ts'
import { equal } from '../../runtime/equal.ts'
import { StatusError } from '../../runtime/errors.ts'
import { linkRoleName } from '../../services/git/role.ts'
import { nameOf, specName } from '../../services/kinds/object-names.ts'
import { PermissionSet } from '../../services/permissions/permissions.ts'
import { ownerOf } from '../state/owner.ts'
import type { ReadTx } from '../state/store/types.ts'
import { requireGrantable, requireGrantableRoles } from './deps.ts'
import { type Principal, permissionsOf } from './principal.ts'
import { requireEverywhere } from './require.ts'
import { checkRoles } from './roles.ts'

const SETTING_CONNECTION = 'setting the repository or credentials of a Git link'

interface LinkChange {
  readonly stored: GitLink | undefined
  readonly spec: GitLinkSpec
  readonly secrets: GitSecrets
  readonly sourceSecretId: string
}

/**
 * The branch, the files and the variables determine what the link's roles deploy, so changing them
 * requires those roles' permissions. Changing the server or credentials also requires `cluster`.
 * @throws StatusError PermissionDenied, NotFound (role) or InvalidArgument
 */
export function requireLinkAccess(
  tx: ReadTx,
  user: Principal | undefined,
  change: LinkChange,
  renewsWebhook: boolean,
): void {
  const { stored, spec } = change
  const name = specName(spec)
  if (user && (renewsWebhook || !stored || !equal(connectionOf(stored), connectionOf(change))))
    requireEverywhere(user, 'cluster', SETTING_CONNECTION)
  checkRoles(
    tx,
    spec.roles.filter(role => role !== linkRoleName(name)),
  )
  requireGrantableRoles(tx, user, [...new Set([...spec.roles, ...(stored?.spec?.roles ?? [])])])
  // Admission authorizes the creation of that role.
  if (missingLinkRole(tx, spec)) return
  const rights = permissionsOf(tx, spec.roles)
  if (!rights.allows('deploy', name) || !rights.allows('view', name))
    throw new StatusError(
      'InvalidArgument',
      `a Git link needs the "view" and "deploy" permissions on stack ${name}, which ${spec.roles.join(', ')} does not grant; see: skein role ls`,
    )
}

/**
 * A chosen commit is deployed with the link's roles, so choosing one requires their permissions.
 * `logs` and `exec` are exempt, because they let a deploy do no more than replacing a command does.
 * @throws StatusError PermissionDenied
 */
export function requireCommitChoice(tx: ReadTx, user: Principal | undefined, link: GitLink): void {
  if (!user) return
  const roles = link.spec?.roles ?? []
  const grants = permissionsOf(tx, roles).grants.map(grant => ({
    ...grant,
    rights: grant.rights.filter(each => each !== 'logs' && each !== 'exec'),
  }))
  requireGrantable(
    user,
    new PermissionSet(grants),
    `the commit that the roles ${roles.join(', ')} deploy`,
  )
}

/** Returns the link's default role, if the link uses it and it does not exist yet. */
export function missingLinkRole(tx: ReadTx, spec: GitLinkSpec): RoleSpec | undefined {
  const role = linkRoleSpec(specName(spec))
  const name = specName(role)
  return spec.roles.includes(name) && tx.byName('role', name).length === 0 ? role : undefined
}

/**
 * Resolves the secret that a link copies its credentials from. Without the `cluster` permission, a
 * user can only repeat the link's current secret, and only if they may deploy that secret.
 * @throws StatusError PermissionDenied or NotFound
 */
export function authorizedSourceSecret(
  tx: ReadTx,
  user: Principal | undefined,
  stored: GitLink | undefined,
  reference: string,
): Secret {
  const secret = tx.resolve('secret', reference)
  const isRepeated = secret.id === stored?.sourceSecretId
  if (user && !(isRepeated && user.rights.allows('deploy', ownerOf(tx, 'secret', secret))))
    requireEverywhere(user, 'cluster', SETTING_CONNECTION)
  return secret
}

function connectionOf({
  spec,
  secrets,
  sourceSecretId,
}: Pick<GitLink, 'spec' | 'secrets' | 'sourceSecretId'>): unknown {
  const { url, apiUrl, hostKeys, caPem, status } = spec ?? {}
  return [url, apiUrl, hostKeys, caPem, status, { ...secrets, variables: {} }, sourceSecretId]
}

/** @throws StatusError FailedPrecondition if the workload would receive a link's credentials */
export function requireNoLinkSecret(
  tx: ReadTx,
  task: TaskSpec | null | undefined,
  what: string,
): void {
  const link = tx.list('link').find(({ sourceSecretId }) => mounts(task, sourceSecretId))
  if (link)
    throw new StatusError(
      'FailedPrecondition',
      `${what}: secret ${nameOf(tx.get('secret', link.sourceSecretId))} holds the credentials of a Git link, and cannot be mounted`,
    )
}

/** @throws StatusError FailedPrecondition if a workload mounts the secret */
export function requireUnmountedSource(tx: ReadTx, secretId: string): void {
  const workloads = [...tx.list('service'), ...tx.list('container')]
  const user = workloads.find(({ spec }) => mounts(spec?.task, secretId))
  if (user)
    throw new StatusError(
      'FailedPrecondition',
      `secret ${nameOf(tx.get('secret', secretId))} is mounted by ${nameOf(user)}; create a separate secret for the link`,
    )
}

function mounts(task: TaskSpec | null | undefined, id: string): boolean {
  return id !== '' && !!task?.container?.secrets.some(({ secretId }) => secretId === id)
}

/** A backup's `before` command, such as a database dump, requires `exec`. */
function linkRoleSpec(stack: string): RoleSpec {
  const annotations = { name: linkRoleName(stack) }
  return make(v1.RoleSpec, { annotations, rights: ['view', 'deploy', 'exec'], stacks: [stack] })
}
