// The role that a Git link gets if none is specified. It exists only as long as the link uses it.
import { make } from '../../proto/codec.ts'
import { type RoleSpec, v1 } from '../../proto/index.ts'

/** Users cannot create a role with a colon in its name. */
const PREFIX = 'git:'

export const linkRoleName = (stack: string): string => `${PREFIX}${stack.toLowerCase()}`

export const isLinkRole = (role: string): boolean => role.toLowerCase().startsWith(PREFIX)

/** A backup's `before` command, such as a database dump, requires `exec`. */
export function linkRoleSpec(stack: string): RoleSpec {
  const annotations = { name: linkRoleName(stack) }
  return make(v1.RoleSpec, { annotations, rights: ['view', 'deploy', 'exec'], stacks: [stack] })
}
