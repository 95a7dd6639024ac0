const MIB = 1024 * 1024

/**
 * Limits that bound the time and memory needed to read compose files. Aliases, variables, `extends`
 * and `include` can make small files expand exponentially. docs/reference/limits.md is generated
 * from this table.
 */
export const COMPOSE_LIMITS = {
  fileBytes: { most: 4 * MIB, what: 'size of one compose file or env file' },
  files: { most: 1000, what: 'compose files, including those of `include` and `extends`' },
  tokens: { most: 450_000, what: 'YAML tokens in all compose files (about 10 per line)' },
  variables: { most: 100_000, what: 'lines of one env file' },
  values: {
    most: 300_000,
    what: 'values after expanding aliases, `extends`, `include` and env files',
  },
  textBytes: {
    most: 32 * MIB,
    what: 'text after expanding variables, aliases, `extends`, `include` and env files',
  },
  ports: { most: 50_000, what: 'ports of all services after expanding ranges' },
  services: { most: 1000, what: 'active services' },
  extendsDepth: { most: 500, what: 'levels of one `extends` chain' },
  includeDepth: { most: 100, what: 'levels of nested `include`' },
} as const

export type ComposeLimit = keyof typeof COMPOSE_LIMITS

/** The error message for an exceeded limit. */
export function limitExceededMessage(limit: ComposeLimit): string {
  const { most, what } = COMPOSE_LIMITS[limit]
  const amount = limit.endsWith('Bytes')
    ? `${most / MIB} MiB`
    : String(most).replace(/\B(?=(?:\d{3})+$)/g, ',')
  return `limit exceeded: ${what.replaceAll('`', '')}: at most ${amount}`
}
