// The role that a Git link gets if none is specified. It exists only as long as the link uses it.

/** Users cannot create a role with a colon in its name. */
const PREFIX = 'git:'

export const linkRoleName = (stack: string): string => `${PREFIX}${stack.toLowerCase()}`

export const isLinkRole = (role: string): boolean => role.toLowerCase().startsWith(PREFIX)
