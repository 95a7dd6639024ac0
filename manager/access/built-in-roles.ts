// The built-in roles, and validation of what a role may grant. This module has no side effects.
import { type Grant, type Role, v1 } from '../../proto/index.ts'
import { make } from '../../proto/codec.ts'
import { StatusError } from '../../runtime/errors.ts'
import {
  ALL_PERMISSIONS,
  ALL_STACKS,
  type Permission,
  PERMISSIONS,
} from '../../services/permissions/permissions.ts'
import { hostNameProblem } from '../../services/routes/hosts.ts'
import { PRIORITY_MAX } from '../../services/service/priority.ts'

/** Cluster-wide permissions. Only a role that covers all stacks can have them. */
const CLUSTER_WIDE: ReadonlySet<string> = new Set(['images', 'nodes', 'join', 'cluster', 'people'])

const MAX_PATTERNS = 100

const BUILT_IN = {
  viewer: ['view', 'logs'],
  deployer: ['view', 'logs', 'deploy'],
  operator: ['view', 'logs', 'deploy', 'exec', 'secrets', 'images', 'nodes'],
  admin: ALL_PERMISSIONS,
} as const satisfies Record<string, readonly Permission[]>

/** The built-in roles. They are not stored, and cannot be changed. */
export const BUILT_IN_ROLES: readonly Role[] = Object.entries(BUILT_IN).map(([name, rights]) =>
  make(v1.Role, { spec: { annotations: { name }, rights: [...rights], stacks: [ALL_STACKS] } }),
)

/** @throws StatusError InvalidArgument if the role's permissions, stacks or limits are invalid */
export function checkGrant(
  name: string,
  { rights, stacks, domains, maxPriority = 0 }: Grant,
): void {
  const fail = (problem: string): never => {
    throw new StatusError('InvalidArgument', `role ${name}: ${problem}`)
  }
  if (rights.length === 0) fail(`specify at least one permission: ${ALL_PERMISSIONS.join(', ')}`)
  const unknown = rights.find(permission => !Object.hasOwn(PERMISSIONS, permission))
  if (unknown !== undefined)
    fail(`unknown permission "${unknown}" (valid permissions: ${ALL_PERMISSIONS.join(', ')})`)
  if (stacks.length === 0)
    fail('specify the stacks that the role applies to, such as shop-*, or * for all stacks')
  if (stacks.length > MAX_PATTERNS)
    fail(`too many stacks: ${stacks.length} (limit ${MAX_PATTERNS})`)
  const invalid = stacks.find(pattern => !isStackPattern(pattern))
  if (invalid !== undefined)
    fail(`"${invalid}" is not a valid stack name or pattern (* matches any characters)`)
  const clusterWide = rights.find(permission => CLUSTER_WIDE.has(permission))
  if (clusterWide !== undefined && !stacks.includes(ALL_STACKS))
    fail(
      `the "${clusterWide}" permission is cluster-wide, so the role must apply to all stacks (*)`,
    )
  if (maxPriority < 0 || maxPriority > PRIORITY_MAX)
    fail(`the maximum priority must be between 0 and ${PRIORITY_MAX}, got ${maxPriority}`)
  if (domains.length > 0 && !rights.includes('deploy'))
    fail('domains limit the routes that a role can deploy, so they require the "deploy" permission')
  if (domains.length > MAX_PATTERNS)
    fail(`too many domains: ${domains.length} (limit ${MAX_PATTERNS})`)
  for (const domain of domains) {
    const problem = domain.includes('*')
      ? `domain "${domain}" cannot contain a wildcard; example.com already includes its subdomains`
      : hostNameProblem(domain)
    if (problem !== undefined) fail(problem)
  }
}

export function isStackPattern(pattern: string): boolean {
  return /^[\w.*-]{1,200}$/.test(pattern)
}
