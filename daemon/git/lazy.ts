import type { GitRunner } from '../../manager/git/runner.ts'
import type { Clock } from '../../runtime/clock.ts'
import type { DaemonConfig } from '../options.ts'
import { checkoutsDir, removeTree } from './directory.ts'
import { GIT_LIMITS } from './limits.ts'

/** Removes the checkouts that a crash left behind, and returns a runner that loads on first use. */
export async function openGitRunner(
  { dataDir, apiListen, minFreeMib }: DaemonConfig,
  clock: Clock,
  apiCertificate: () => string,
): Promise<GitRunner> {
  const [directory, minFreeBytes] = [checkoutsDir(dataDir), minFreeMib * 2 ** 20]
  // Leftover files must not keep a manager from starting.
  await removeTree(directory).catch(() => undefined)
  const deps = { clock, limits: GIT_LIMITS, directory, minFreeBytes, apiListen, apiCertificate }
  const load = async (): Promise<GitRunner> => (await import('./runner.ts')).sandboxedGit(deps)
  return {
    heads: async (...call) => (await load()).heads(...call),
    checkOut: async (...call) => (await load()).checkOut(...call),
    scanHostKeys: async (...call) => (await load()).scanHostKeys(...call),
    keyPair: async (...call) => (await load()).keyPair(...call),
  }
}
