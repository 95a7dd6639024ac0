// Assigns every test file to exactly one tier. @see docs/contributing/testing.md
import { readdirSync } from 'node:fs'
import { join, resolve } from 'node:path'

export const ROOT = resolve(import.meta.dirname, '../..')

export type Tier = 'unit' | 'main' | 'slow' | 'release'

/**
 * The end-to-end scenarios that `npm test` runs. Files under test/e2e that are not listed here or
 * in RELEASE_SCENARIOS are in the slow tier.
 */
export const MAIN_SCENARIOS: readonly string[] = [
  'test/e2e/failure.test.ts',
  'test/e2e/lab.test.ts',
  'test/e2e/membership.test.ts',
  'test/e2e/network.test.ts',
  'test/e2e/service.test.ts',
  'test/e2e/trust.test.ts',
]

/**
 * The end-to-end scenarios that run before a release instead of in CI, whose time budget they
 * exceed. The slow tier has a cheaper scenario for each of their subjects.
 */
export const RELEASE_SCENARIOS: readonly string[] = [
  'test/e2e/alerts/causes.test.ts',
  'test/e2e/autoscale/cycle.test.ts',
  'test/e2e/docker/image-stores.test.ts',
  'test/e2e/examples/tomcat.test.ts',
  'test/e2e/examples/wordpress-local.test.ts',
  'test/e2e/examples/wordpress.test.ts',
  'test/e2e/git/builds.test.ts',
  'test/e2e/git/errors.test.ts',
  'test/e2e/git/files.test.ts',
  'test/e2e/git/leaders.test.ts',
  'test/e2e/git/production.test.ts',
  'test/e2e/git/pushes.test.ts',
  'test/e2e/hosts.test.ts',
  'test/e2e/install.test.ts',
  'test/e2e/remote.test.ts',
  'test/e2e/replays.test.ts',
  'test/e2e/run-repeated.test.ts',
  'test/e2e/logs/ten-updates.test.ts',
]

export function isE2e(file: string): boolean {
  return file.startsWith('test/e2e/')
}

/** Whether the file runs seeded simulations with virtual time. */
export function isSimulation(file: string): boolean {
  return /(^|\/)test\/(sim|planted)\//.test(file)
}

/** @param file path relative to the repository's root */
export function tierOf(file: string): Tier {
  if (/(\.slow|\/planted)\.test\.ts$/.test(file)) return 'slow'
  if (RELEASE_SCENARIOS.includes(file)) return 'release'
  if (isE2e(file)) return MAIN_SCENARIOS.includes(file) ? 'main' : 'slow'
  return isSimulation(file) ? 'main' : 'unit'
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
