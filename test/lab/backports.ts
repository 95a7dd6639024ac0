// Installs newer packages from Debian's backports where the release's own are too old.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { openSuite, releaseName } from './debian-suite.ts'
import { messageOf, warn } from './errors.ts'
import type { RunOptions } from './run.ts'

/** Releases whose WireGuard in user space sends packets one by one. Newer ones send batches. */
const OLD_RELEASES = ['bookworm']

/**
 * Installs newer packages on an old release. The caller holds the install lock.
 * @returns false when none were installed; the release's own packages are then used
 */
export async function installBackports(
  names: readonly string[],
  options: RunOptions,
): Promise<boolean> {
  const release = releaseName()
  if (!OLD_RELEASES.includes(release)) return false
  const dir = mkdtempSync(join(tmpdir(), 'backports-'))
  try {
    const aptGet = await openSuite(`${release}-backports`, dir)
    await aptGet(['install', '-y', '--no-install-recommends', ...names], options)
    return true
  } catch (error) {
    warn(`cannot install ${names.join(' ')} from ${release}-backports: ${messageOf(error)}`)
    return false
  } finally {
    rmSync(dir, { recursive: true, force: true })
  }
}
