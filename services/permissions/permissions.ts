// Permissions and the stacks they apply to. Managers enforce permissions, and the console hides
// actions that would be denied.
import type { Grant } from '../../proto/index.ts'

/** Every permission, with a description of what it allows. */
export const PERMISSIONS = {
  view: 'view services, tasks, nodes and other objects, except environment variables and config contents',
  logs: 'read logs',
  deploy: 'create, update and remove services, stacks, containers, networks, volumes and secrets',
  exec: 'open shells in containers, attach to containers, and copy files to and from them',
  secrets: 'view environment variables and config contents',
  host: 'access the host from a container: privileged mode, host paths, namespaces, devices, capabilities',
  images: 'build, load, save, push, tag and remove images',
  nodes: 'drain and label nodes, move tasks between them, check networks',
  join: 'view the join tokens and the unlock key',
  cluster: 'change cluster settings, and promote, demote and remove nodes',
  people: 'manage users, roles and tokens, and read the audit log',
} as const
export type Permission = keyof typeof PERMISSIONS

export const ALL_PERMISSIONS = Object.keys(PERMISSIONS) as readonly Permission[]

export const ALL_STACKS = '*'

/** A user's permissions: the union of everything that the user's roles grant. */
export class PermissionSet {
  readonly grants: readonly Grant[]

  constructor(grants: readonly Grant[]) {
    this.grants = grants
  }

  /**
   * Whether the permission is granted for a stack. For an object that is not in a stack, pass the
   * object's name.
   */
  allows(permission: Permission, stack: string): boolean {
    return this.grants.some(
      ({ rights, stacks }) =>
        rights.includes(permission) && stacks.some(pattern => matches(pattern, stack)),
    )
  }

  allowsAllStacks(permission: Permission): boolean {
    return this.allows(permission, ALL_STACKS)
  }

  allowsAnyStack(permission: Permission): boolean {
    return this.grants.some(({ rights }) => rights.includes(permission))
  }

  /** Whether a role that is not limited to domains allows deploying the stack. */
  allowsAnyDomain(stack: string): boolean {
    return this.#deploying(stack).some(({ domains }) => domains.length === 0)
  }

  /** The domains of the roles that allow deploying the stack. */
  domainsOf(stack: string): readonly string[] {
    return this.#deploying(stack).flatMap(({ domains }) => domains)
  }

  /** The highest priority that the stack's services may be given. */
  priorityLimit(stack: string): number {
    return Math.max(0, ...this.#deploying(stack).map(priorityLimitOf))
  }

  #deploying(stack: string): readonly Grant[] {
    return this.grants.filter(
      ({ rights, stacks }) =>
        rights.includes('deploy') && stacks.some(each => matches(each, stack)),
    )
  }
}

/** A role for all stacks has no limit by default, because it can remove any service anyway. */
export function priorityLimitOf({ maxPriority, stacks }: Grant): number {
  return maxPriority ?? (stacks.includes(ALL_STACKS) ? Infinity : 0)
}

/**
 * Whether a wildcard pattern matches a name. Matching is case-insensitive, as in the store. `name`
 * can itself be a pattern, which matches if it is the same as `pattern` or narrower.
 */
export function matches(pattern: string, name: string): boolean {
  const [first = '', ...rest] = pattern.toLowerCase().split('*')
  const text = name.toLowerCase()
  if (rest.length === 0) return text === first
  if (!text.startsWith(first)) return false
  const last = rest.pop() ?? ''
  let at = first.length
  for (const part of rest) {
    const found = text.indexOf(part, at)
    if (found < 0) return false
    at = found + part.length
  }
  return text.length - last.length >= at && text.endsWith(last)
}
