// A freshly installed Debian 12 as a directory, for tests that install packages. It is made once
// and not changed later: hosts mount it below a layer of their own.
import { createHash } from 'node:crypto'
import { existsSync, mkdirSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { debianArchive } from './debian-suite.ts'
import { ensurePackages } from './install.ts'
import { withInstallLock } from './install-lock.ts'
import { labRoot } from './layout.ts'
import { runOk } from './run.ts'

const SUITE = 'bookworm'
const BUILD_TIMEOUT_MS = 20 * 60_000
const SETTINGS = [
  // There is no person to ask, and no disk that could lose power.
  '--aptopt=APT::Get::Assume-Yes "true"',
  '--aptopt=APT::Install-Recommends "false"',
  '--dpkgopt=force-unsafe-io',
  '--include=openssh-client',
]
/**
 * Runs mmdebstrap ($@) on a tmpfs ($0), because dpkg syncs every file, and copies the result to the
 * disk. In a mount namespace of its own, so that labs that start meanwhile inherit no mounts.
 */
const BUILD = 'mount -t tmpfs tmpfs "$0/tmpfs"; "$@"; cp -a "$0/tmpfs/root" "$0/root"'

/**
 * @param packages dependencies such as `rsync` or `mawk | gawk` that can be installed there without
 * the network, with what they recommend; they are not installed yet
 * @returns the directory
 * @throws {LabError} with the output of the command that failed
 */
export async function debianRoot(
  packages: readonly string[],
  log: (line: string) => void,
): Promise<string> {
  const settings = JSON.stringify([SUITE, SETTINGS, packages])
  const key = createHash('sha256').update(settings).digest('hex').slice(0, 12)
  const root = join(labRoot(), 'debian', `${SUITE}-${key}`)
  if (existsSync(root)) return root
  await ensurePackages(['mmdebstrap'], log)
  await withInstallLock(async () => {
    if (existsSync(root)) return
    log(`installing Debian ${SUITE} to ${root}`)
    await build(root, packages)
  })
  return root
}

async function build(root: string, packages: readonly string[]): Promise<void> {
  const draft = `${root}.draft`
  rmSync(draft, { recursive: true, force: true })
  mkdirSync(join(draft, 'tmpfs'), { recursive: true })
  try {
    const download = `chroot "$1" apt-get -o APT::Install-Recommends=true satisfy --download-only '${packages.join(', ')}'`
    const hooks = [`--customize-hook=${download}`, '--skip=cleanup/apt']
    const target = [SUITE, join(draft, 'tmpfs/root'), await debianArchive()]
    const command = ['mmdebstrap', '--variant=minbase', ...SETTINGS, ...hooks, ...target]
    await runOk(['unshare', '--mount', 'sh', '-ec', BUILD, draft, ...command], {
      timeoutMs: BUILD_TIMEOUT_MS,
      title: `mmdebstrap ${SUITE}`,
    })
    renameSync(join(draft, 'root'), root)
  } finally {
    rmSync(draft, { recursive: true, force: true })
  }
}
