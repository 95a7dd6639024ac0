// Packages of other Debian suites, unpacked beside the labs and not installed.
import { existsSync, readdirSync, renameSync, rmSync, statSync, utimesSync } from 'node:fs'
import { join } from 'node:path'
import { openSuite } from './debian-suite.ts'
import { LabError, messageOf, warn } from './errors.ts'
import { withInstallLock } from './install-lock.ts'
import { labRoot } from './layout.ts'
import { runOk } from './run.ts'

/** Age after which unpacked packages are replaced by newer ones of the suite. */
const FRESH_MS = 24 * 3_600_000
const DOWNLOAD_TIMEOUT_MS = 10 * 60_000

/**
 * Directory with a suite's newest packages, unpacked. If an update fails, the older ones are used.
 *
 * @throws {LabError} with apt's output when the first download fails
 */
export async function unpacked(
  suite: string,
  packages: readonly string[],
  log: (line: string) => void,
): Promise<string> {
  const dir = join(labRoot(), 'engines', `${suite}-${packages[0]}`)
  const root = join(dir, 'root')
  const isFresh = (): boolean =>
    Date.now() - (statSync(root, { throwIfNoEntry: false })?.mtimeMs ?? 0) < FRESH_MS
  if (isFresh()) return root
  await withInstallLock(async () => {
    if (isFresh()) return
    try {
      await unpack(suite, packages, dir, log)
    } catch (error) {
      const message = `cannot download ${packages.join(', ')} of Debian ${suite}: ${messageOf(error)}`
      if (!existsSync(root)) throw new LabError(message, { cause: error })
      warn(`${message}\nusing the earlier download`)
    }
  })
  return root
}

/**
 * Replaces unpacked packages like an upgrade: running engines continue, and restart as the newer
 * version.
 */
async function unpack(
  suite: string,
  packages: readonly string[],
  dir: string,
  log: (line: string) => void,
): Promise<void> {
  const draft = join(dir, `draft-${process.pid}`)
  const root = join(draft, 'root')
  try {
    const aptGet = await openSuite(suite, draft)
    log(`fetching ${packages.join(', ')} of Debian ${suite}`)
    // Ignore the installed packages, so that apt always selects the suite's newest.
    const download = ['-o', 'Dir::State::status=/dev/null', 'download', ...packages]
    await aptGet(download, { timeoutMs: DOWNLOAD_TIMEOUT_MS })
    for (const file of readdirSync(draft).filter(name => name.endsWith('.deb')))
      await runOk(['dpkg', '-x', join(draft, file), root])
    // The age counts from now instead of the packages' build time.
    utimesSync(root, new Date(), new Date())
    rmSync(join(dir, 'root'), { recursive: true, force: true })
    renameSync(root, join(dir, 'root'))
  } finally {
    rmSync(draft, { recursive: true, force: true })
  }
}
