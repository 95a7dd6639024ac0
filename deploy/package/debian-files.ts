// Extracts Debian packages without installing them. This does not require root and does not use the
// packages installed on this machine.
import { mkdirSync, readdirSync, rmSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { shellCommand } from '../../runtime/shell-script.ts'
import { run } from './run.ts'
import { write } from './shared-files.ts'
import { type Architecture, cacheDir, ownArchitecture } from './tree.ts'

/** Packages that only Debian maintainer scripts and unused Git commands need. */
export const LEFT_OUT = /^(?:adduser|debconf|dpkg|git-man|init-system-helpers|passwd)$|perl/
/** The directories under /usr/share to keep. */
const SHARED = ['ca-certificates', 'doc', 'iproute2']
const CERTIFICATES = 'etc/ssl/certs/ca-certificates.crt'

/**
 * Unpacks the packages and their dependencies from this machine's APT sources. Downloads are
 * cached.
 */
export function debianFiles(names: readonly string[], target: Architecture, to: string): void {
  const archives = cacheDir('debian')
  mkdirSync(join(archives, 'partial'), { recursive: true })
  const isForeign = target !== ownArchitecture()
  const settings = [
    // Resolve dependencies as if no packages were installed.
    'Dir::State::status=/dev/null',
    `Dir::Cache::archives=${archives}`,
    'APT::Install-Recommends=false',
    'APT::Sandbox::User=root',
    'Debug::NoLocking=true',
    ...(isForeign ? foreignSettings(target) : []),
  ].flatMap(setting => ['-o', setting])
  if (isForeign) run(['apt-get', ...settings, 'update', '-qq'])
  // Install the `usr-is-merged` package explicitly. Otherwise APT selects the `usrmerge` package,
  // which pulls in all of Perl.
  const install = ['apt-get', ...settings, 'install', '-qq', ...names, 'usr-is-merged']
  run([...install, '--download-only', '--yes'])
  const planned = run([...install, '--simulate'])

  for (const dir of ['bin', 'lib', 'lib64', 'sbin']) {
    mkdirSync(join(to, 'usr', dir), { recursive: true })
    symlinkSync(`usr/${dir}`, join(to, dir))
  }
  for (const [, name = '', version = '', architecture = ''] of planned.matchAll(
    /^Inst (\S+) \((\S+) .*\[(\w+)\]\)/gm,
  )) {
    if (LEFT_OUT.test(name)) continue
    const file = join(archives, `${name}_${version.replaceAll(':', '%3a')}_${architecture}.deb`)
    const unpack = 'dpkg-deb --fsys-tarfile "$1" | tar -x --keep-directory-symlink -C "$2"'
    run(shellCommand(unpack, file, to))
    // Vulnerability scanners read this directory to find the package versions in an image.
    write(join(to, 'var/lib/dpkg/status.d', name), run(['dpkg-deb', '--field', file]))
  }
  for (const name of readdirSync(join(to, 'usr/share')))
    if (!SHARED.includes(name)) rmSync(join(to, 'usr/share', name), { recursive: true })
  run(['find', join(to, 'usr/share/doc'), '-type', 'f', '!', '-name', 'copyright', '-delete'])
  const certificates = ['find', join(to, 'usr/share/ca-certificates'), '-name', '*.crt']
  write(join(to, CERTIFICATES), run([...certificates, '-exec', 'cat', '{}', '+']))
}

/** Returns APT settings for another architecture, whose package lists are kept in the cache. */
function foreignSettings(target: Architecture): readonly string[] {
  const lists = cacheDir(`debian-lists-${target}`)
  mkdirSync(join(lists, 'partial'), { recursive: true })
  return [
    `APT::Architecture=${target}`,
    `APT::Architectures=${target}`,
    `Dir::State::lists=${lists}`,
    'Dir::Cache::pkgcache=',
    'Dir::Cache::srcpkgcache=',
    'APT::Update::Error-Mode=any',
  ]
}
