// Builds another commit for comparison. A recorded release (test/released) is not enough, because
// it lacks the sources from which a benchmark bundles its own processes.
import { existsSync, mkdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { runOk } from '../lab/run.ts'

export const OWN_TREE = join(import.meta.dirname, '../..')
const BUILD_MS = 180_000

/** One side of a comparison. */
export interface Build {
  readonly tree: string
  readonly launcher: string
  /** A name for this side's lab. */
  readonly lab: string
  readonly log: (line: string) => void
}

/**
 * Measures this build and a commit at the same time. In turns, the changes in the machine's speed
 * would be larger than the difference between the builds.
 */
export async function besideCommit<T>(
  commit: string,
  log: Build['log'],
  measure: (build: Build) => Promise<T>,
): Promise<readonly [own: T, other: T]> {
  const start = (name: string, lab: string, tree: string): Promise<T> =>
    measure({
      tree,
      lab,
      launcher: join(tree, 'deploy/skein'),
      log: line => log(`${name}: ${line}`),
    })
  const tree = await builtTree(commit)
  const both = [
    start('this build', 'bench-own', OWN_TREE),
    start(commit, 'bench-other', tree),
  ] as const
  // If one side fails, the other still has to remove its lab.
  await Promise.allSettled(both)
  return Promise.all(both)
}

/**
 * Unpacks and builds a commit with its own dependencies, and returns its directory. Later
 * calls reuse the build.
 */
async function builtTree(commit: string): Promise<string> {
  const git = (...args: string[]): Promise<string> => runOk(['git', '-C', OWN_TREE, ...args])
  const id = (await git('rev-parse', '--verify', `${commit}^{commit}`)).trim()
  const tree = join(OWN_TREE, '.build', 'commits', id)
  // The build writes this file last.
  if (existsSync(join(tree, 'dist/package.json'))) return tree
  rmSync(tree, { recursive: true, force: true })
  mkdirSync(tree, { recursive: true })
  const archive = join(tree, 'sources.tar')
  await git('archive', '--output', archive, id)
  await runOk(['tar', '-xf', archive, '-C', tree, '--exclude=biome.json', '--exclude=*.test.ts'])
  rmSync(archive)
  await runOk(['npm', 'ci', '--ignore-scripts', '--prefix', tree], { timeoutMs: BUILD_MS })
  await runOk([process.execPath, join(tree, 'deploy/build.mjs')], { timeoutMs: BUILD_MS })
  return tree
}
