// Builds a fresh Debian root file system in a directory, for package installation tests,
// application images and virtual machines. It is built once and never modified.
import { createHash } from 'node:crypto'
import { existsSync, mkdirSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { debianArchive } from './debian-suite.ts'
import { ensurePackages } from './install.ts'
import { withInstallLock } from './install-lock.ts'
import { labRoot } from './layout.ts'
import { runOk } from './run.ts'

/** The code names of the tested releases. */
export const DEBIAN_12 = 'bookworm'
export const DEBIAN_13 = 'trixie'

const BUILD_TIMEOUT_MS = 20 * 60_000
const SETTINGS = [
  // The build is non-interactive and does not need to survive a power failure.
  '--aptopt=APT::Get::Assume-Yes "true"',
  '--aptopt=APT::Install-Recommends "false"',
  '--dpkgopt=force-unsafe-io',
]
/**
 * Excludes documentation and locale files. Their directories are kept because packages create links
 * in them.
 */
const WITHOUT_DOCUMENTATION = [
  '--dpkgopt=path-exclude=/usr/share/locale/*',
  '--dpkgopt=path-exclude=/usr/share/doc/*',
  '--dpkgopt=path-exclude=/usr/share/man/*/*',
]
/**
 * A script that runs mmdebstrap ($@) on a tmpfs ($0) and then copies the result to disk. The tmpfs
 * avoids the cost of dpkg syncing every file. The script runs in a separate mount namespace so that
 * labs started in the meantime do not inherit its mounts.
 */
const BUILD = 'mount -t tmpfs tmpfs "$0/tmpfs"; "$@"; cp -a "$0/tmpfs/root" "$0/root"'

/**
 * Returns a Debian root directory in which `packages` are downloaded but not yet installed.
 * @param packages dependencies such as `rsync` or `mawk | gawk`; they and their recommended
 * packages can then be installed offline
 * @throws {LabError} with the output of the command that failed
 */
export function debianRoot(
  packages: readonly string[],
  log: (line: string) => void,
  suite = DEBIAN_12,
): Promise<string> {
  const download = `chroot "$1" apt-get -o APT::Install-Recommends=true satisfy --download-only '${packages.join(', ')}'`
  const settings = [...SETTINGS, '--include=systemd,dbus,openssh-client,openssh-server,sudo']
  const hooks = [`--customize-hook=${download}`, '--skip=cleanup/apt']
  return cachedRoot(suite, [settings, packages], [...settings, ...hooks], log)
}

/**
 * Returns a Debian root directory in which `packages` are installed.
 * @param suite the release's code name; Debian 12 by default
 * @throws {LabError} with the output of the command that failed
 */
export function debianRootWith(
  packages: readonly string[],
  log: (line: string) => void,
  suite = DEBIAN_12,
): Promise<string> {
  const options = [...SETTINGS, ...WITHOUT_DOCUMENTATION, `--include=${packages.join(',')}`]
  return cachedRoot(suite, [options], options, log)
}

/** @param inputs everything that distinguishes this root file system from other cached ones */
async function cachedRoot(
  suite: string,
  inputs: readonly unknown[],
  options: readonly string[],
  log: (line: string) => void,
): Promise<string> {
  const settings = JSON.stringify([suite, ...inputs])
  const key = createHash('sha256').update(settings).digest('hex').slice(0, 12)
  const root = join(labRoot(), 'debian', `${suite}-${key}`)
  if (existsSync(root)) return root
  await ensurePackages(['mmdebstrap'], log)
  await withInstallLock(async () => {
    if (existsSync(root)) return
    log(`installing Debian ${suite} to ${root}`)
    await build(suite, root, options)
  })
  return root
}

async function build(suite: string, root: string, options: readonly string[]): Promise<void> {
  const draft = `${root}.draft`
  rmSync(draft, { recursive: true, force: true })
  mkdirSync(join(draft, 'tmpfs'), { recursive: true })
  try {
    const target = [suite, join(draft, 'tmpfs/root'), await debianArchive()]
    const command = ['mmdebstrap', '--variant=minbase', ...options, ...target]
    await runOk(['unshare', '--mount', 'sh', '-ec', BUILD, draft, ...command], {
      timeoutMs: BUILD_TIMEOUT_MS,
      title: `mmdebstrap ${suite}`,
    })
    renameSync(join(draft, 'root'), root)
  } finally {
    rmSync(draft, { recursive: true, force: true })
  }
}
