// Assigns every test file to exactly one tier. @see docs/contributing/testing.md
import { readdirSync } from 'node:fs'
import { join, resolve } from 'node:path'

export const ROOT = resolve(import.meta.dirname, '../..')

export const TIER_NAMES = ['unit', 'e2e', 'slow', 'release'] as const
export type Tier = (typeof TIER_NAMES)[number]

export interface TierInfo {
  readonly command: string
  readonly content: string
  /** Timeout for a file that does not set its own, unless its recorded duration requires more. */
  readonly timeoutSeconds: number
}

export const TIERS: Readonly<Record<Tier, TierInfo>> = {
  unit: { command: 'npm test', content: 'unit tests and simulations', timeoutSeconds: 180 },
  e2e: {
    command: 'npm run test:e2e',
    content: 'one scenario per area on real engines and programs; needs root',
    timeoutSeconds: 900,
  },
  slow: {
    command: 'npm run test:slow',
    content: 'more scenarios, browsers and long simulations; needs root',
    timeoutSeconds: 900,
  },
  release: {
    command: 'npm run test:release',
    content: 'the longest scenarios, and virtual machines; needs root',
    timeoutSeconds: 3_600,
  },
}

/** Whether the file is a scenario on lab hosts, in any tier. */
export function isScenario(file: string): boolean {
  return file.startsWith('test/e2e/')
}

/** Whether the file runs seeded simulations with virtual time. */
export function isSimulation(file: string): boolean {
  return /(^|\/)test\/(sim|planted)\//.test(file)
}

/** @param file path relative to the repository's root */
export function tierOf(file: string): Tier {
  const named = TIER_NAMES.find(tier => file.endsWith(`.${tier}.test.ts`))
  return named ?? (isScenario(file) ? 'e2e' : 'unit')
}

/** All test files of the repository and its packages, sorted. */
export function findTestFiles(): readonly string[] {
  const packages = readdirSync(join(ROOT, 'packages')).map(name => `packages/${name}/test`)
  return ['test', ...packages]
    .flatMap(dir =>
      readdirSync(join(ROOT, dir), { recursive: true, encoding: 'utf8' })
        .filter(file => file.endsWith('.test.ts'))
        .map(file => `${dir}/${file}`),
    )
    .toSorted()
}

/**
 * Selects the files for a run. A directory filter selects the files in that directory that belong
 * to `tiers`. A file filter selects that file regardless of its tier.
 * @param filters paths relative to the repository root. An empty list selects all files in `tiers`.
 * @throws {Error} if a filter matches no files
 */
export function selectFiles(
  files: readonly string[],
  tiers: readonly Tier[],
  filters: readonly string[],
): readonly string[] {
  const inTiers = files.filter(file => tiers.includes(tierOf(file)))
  if (filters.length === 0) return inTiers
  const selected = filters.flatMap(filter => {
    if (files.includes(filter)) return [filter]
    const below = inTiers.filter(file => filter === '' || file.startsWith(`${filter}/`))
    if (below.length > 0) return below
    throw new Error(`${filter} is not a test file or a directory with ${tiers.join(' or ')} tests`)
  })
  return files.filter(file => selected.includes(file))
}
