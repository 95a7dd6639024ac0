// The copies of this release that can be sent to a host: the installation that this CLI runs from,
// and the files given with --package.
import { Option } from 'commander'
import { messageOf } from '../../runtime/errors.ts'
import { shellCommand } from '../../runtime/shell-script.ts'
import type { CommandContext } from '../context.ts'
import { Failure, usage } from '../failure.ts'
import { isSameRelease, ownRelease, type ReleaseId, releaseIn, releaseText } from '../release.ts'

export interface InstallSource {
  readonly kind: 'directory' | 'tarball' | 'deb'
  readonly path: string
  /** The CPU architecture in Debian's terms, such as amd64. */
  readonly architecture: string
  /** The packages that a Debian package depends on. */
  readonly depends: readonly string[]
}

const TARBALL = /-linux-(\w+)\.tar\.xz$/
const READ_LIMIT_MS = 300_000
/**
 * Prints the control file of the Debian package $1 without dpkg-deb, which this host may lack. The
 * control archive is the second member of an ar archive: its size is at byte 120, and its content
 * starts at byte 132. See deb(5).
 */
const CONTROL_FILE = `[ "$(head -c 21 <"$1")" = '!<arch>
debian-binary' ] || { echo 'not a Debian package or a tarball of Skein' >&2; exit 1; }
size=$(head -c 130 <"$1" | tail -c 10)
member() { tail -c +133 <"$1" | head -c $size; }
case $(head -c 88 <"$1" | tail -c 16) in *.xz*) flag=-J ;; *) flag= ;; esac
member "$1" | tar $flag -xOf - ./control`

export const packageOption = (): Option =>
  new Option(
    '--package <file>',
    'Debian package or tarball of this build, for hosts that use the Debian package or have another architecture (repeatable)',
  ).argParser((file, files?: readonly string[]) => [...(files ?? []), file])

/** @throws Failure if a file is not a package of the same build as this CLI */
export async function installSources(
  context: CommandContext,
  files: readonly string[] = [],
): Promise<readonly InstallSource[]> {
  if (process.platform !== 'linux')
    throw new Failure('installing Skein on hosts requires Linux; run this command on a manager')
  const sources: InstallSource[] = []
  const own = ownRelease(context)
  for (const file of files) {
    if (context.findPath(file)?.kind !== 'file') throw usage(`--package: file not found: ${file}`)
    const read = TARBALL.test(file) ? readTarball : readDeb
    const [source, release] = await read(context, file).catch((cause: unknown) => {
      throw new Failure(`--package: cannot read ${file}: ${messageOf(cause)}`, { cause })
    })
    if (!isSameRelease(release, own))
      throw new Failure(
        `--package: ${file} contains Skein ${releaseText(release)}, but this command is ${releaseText(own)}`,
        { next: ['use the command and the packages from the same build'] },
      )
    sources.push(source)
  }
  const path = context.programDir
  if (!context.findPath(`${path}/bin/node`)) return sources
  const architecture = process.arch === 'x64' ? 'amd64' : process.arch
  return [{ kind: 'directory', path, architecture, depends: [] }, ...sources]
}

async function readTarball(
  context: CommandContext,
  path: string,
): Promise<readonly [InstallSource, ReleaseId]> {
  const [, architecture = ''] = TARBALL.exec(path) ?? []
  const member = ['--wildcards', '*/lib/skein/dist/package.json']
  const args = ['--force-local', '-xOf', path, ...member]
  const manifest = await context.runProgram('tar', args, '', READ_LIMIT_MS)
  return [{ kind: 'tarball', path, architecture, depends: [] }, releaseIn(manifest)]
}

async function readDeb(
  context: CommandContext,
  path: string,
): Promise<readonly [InstallSource, ReleaseId]> {
  const [program, ...args] = shellCommand(CONTROL_FILE, path)
  const control = await context.runProgram(program, args, '')
  const field = (name: string): string =>
    new RegExp(`^${name}: (.*)$`, 'm').exec(control)?.[1] ?? ''
  const depends = field('Depends').split(', ').filter(Boolean)
  return [
    { kind: 'deb', path, architecture: field('Architecture'), depends },
    { version: field('Version'), build: field('Skein-Build') },
  ]
}
