// Converts between a role, the fields of its dialog and the equivalent command.
import type { Grant, Role } from '../../proto/index.ts'
import { shellQuote } from '../../runtime/text.ts'
import { ALL_STACKS } from '../../services/permissions/permissions.ts'

/** The fields of the role dialog. Lists are separated by commas or white space. */
export interface RoleDraft {
  readonly rights: readonly string[]
  readonly stacks: string
  readonly domains: string
  /** Empty for the default. */
  readonly maxPriority: string
}

/** Splits a list that is separated by commas or white space. */
export const listOf = (text: string): readonly string[] => [...new Set(text.match(/[^\s,]+/g))]

/** Repeats a flag for each value. The result is empty or starts with a space. */
export const repeatedFlag = (flag: string, values: readonly string[]): string =>
  values.map(value => ` ${flag} ${shellQuote(value)}`).join('')

export function stacksText(patterns: readonly string[]): string {
  return patterns.includes(ALL_STACKS) ? 'all stacks' : patterns.join(', ')
}

export function draftOfRole({ spec }: Role): RoleDraft {
  const { rights = [], stacks = [], domains = [], maxPriority = '' } = spec ?? {}
  return {
    rights,
    stacks: stacks.join(', '),
    domains: domains.join(', '),
    maxPriority: String(maxPriority),
  }
}

export function grantOfDraft({ rights, stacks, domains, maxPriority }: RoleDraft): Grant {
  // Domains and priorities limit only what a role can deploy.
  return {
    rights,
    stacks: listOf(stacks),
    domains: rights.includes('deploy') ? listOf(domains) : [],
    ...(rights.includes('deploy') &&
      maxPriority.trim() !== '' && { maxPriority: Number(maxPriority) }),
  }
}

export function roleCommand(verb: 'create' | 'update', name: string, draft: RoleDraft): string {
  const { rights, stacks, domains, maxPriority } = grantOfDraft(draft)
  const flags = [
    repeatedFlag('--permission', rights),
    repeatedFlag('--stack', stacks),
    // An update keeps the current domains unless they are cleared.
    repeatedFlag('--domain', verb === 'update' && domains.length === 0 ? [''] : domains),
    maxPriority === undefined ? '' : ` --max-priority ${maxPriority}`,
  ]
  return `skein role ${verb}${flags.join('')} ${shellQuote(name)}`
}
