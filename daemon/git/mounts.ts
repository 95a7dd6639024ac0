// Builds the two command lines of a sandbox. Bubblewrap creates the namespaces as root, because
// some hosts forbid unprivileged user namespaces. The program then joins them, because on other
// hosts a child of bubblewrap has no capabilities, and so could never stop being root.
// @see docs/design/git.md
import { existsSync } from 'node:fs'
import { delimiter, dirname, join } from 'node:path'
import { StatusError } from '../../runtime/errors.ts'
import type { GitLimits } from './limits.ts'

/** Not `nobody`, whose other processes could read the sandbox's memory. Debian reserves this ID. */
export const SANDBOX_ID = 65530
/** The file descriptor on which bubblewrap reports the sandbox's first process. */
export const INFO_FD = 3
/** The first file descriptor that carries the content of a file. */
export const FIRST_FILE_FD = 4

/** Programs, libraries, CA roots and resolver files. There is no /proc. */
const SYSTEM_PATHS = [
  ['/usr', '/bin', '/sbin', '/lib', '/lib64', '/etc/alternatives', '/etc/ld.so.cache'],
  ['/etc/ssl/certs', '/etc/ssl/cert.pem', '/etc/pki/tls/certs', '/etc/pki/ca-trust/extracted'],
  ['/etc/ca-certificates/extracted', '/var/lib/ca-certificates', '/etc/crypto-policies'],
  ['/etc/resolv.conf', '/etc/hosts'],
].flat()
const PROGRAM_DIR = '/programs'
/** The required programs, and their Debian packages. */
export const PACKAGES: Readonly<Record<string, string>> = {
  bwrap: 'bubblewrap',
  git: 'git',
  nsenter: 'util-linux',
  prlimit: 'util-linux',
  setpriv: 'util-linux',
  ssh: 'openssh-client',
  'ssh-keygen': 'openssh-client',
  'ssh-keyscan': 'openssh-client',
}

export const SYSTEM_FILES: Readonly<Record<string, string>> = {
  '/etc/passwd': `skein-git:x:${SANDBOX_ID}:${SANDBOX_ID}::/nonexistent:/bin/sh\n`,
  '/etc/nsswitch.conf': 'passwd: files\nhosts: files dns\n',
}

export interface SandboxSpec {
  readonly argv: readonly string[]
  /** The programs on the sandbox's PATH, each with its path on the host. */
  readonly programs: Readonly<Record<string, string | undefined>>
  readonly mounts?: readonly {
    readonly source: string
    readonly target: string
    readonly isWritable?: boolean
  }[]
  /** Read-only files that exist only in the sandbox's memory, by path. */
  readonly files?: Readonly<Record<string, string>>
  readonly cwd?: string
  /** The size limit of each file that is written. */
  readonly fileBytes?: number
}

export function findProgram(name: string): string | undefined {
  const directories = (process.env['PATH'] ?? '').split(delimiter).filter(Boolean)
  return directories.map(directory => join(directory, name)).find(path => existsSync(path))
}

/** @throws StatusError FailedPrecondition that names the package to install */
export function requirePrograms(...names: readonly string[]): Readonly<Record<string, string>> {
  const entries = names.map(name => {
    const path = findProgram(name)
    if (path !== undefined) return [name, path] as const
    throw new StatusError(
      'FailedPrecondition',
      `${name} is not installed on the leader; install the ${PACKAGES[name] ?? name} package on every manager`,
    )
  })
  return Object.fromEntries(entries)
}

export const isAlwaysMounted = (path: string): boolean =>
  SYSTEM_PATHS.some(each => path.startsWith(`${each}/`))

/** Returns a command that creates the sandbox, and then echoes its input until that is closed. */
export function holderCommand(spec: SandboxSpec, limits: GitLimits): readonly string[] {
  const { bwrap = '', ...launchers } = requirePrograms('bwrap', 'setpriv', 'prlimit')
  const { mounts = [], files = {} } = spec
  const targets = [...SYSTEM_PATHS, ...mounts.map(({ target }) => target)]
  return [
    bwrap,
    ['--die-with-parent', '--unshare-pid', '--unshare-ipc', '--dev', '/dev'],
    ['--cap-drop', 'ALL', '--info-fd', String(INFO_FD)],
    // The directory cannot be listed, so only a program that created a file can find it.
    ['--perms', '1733', '--size', String(limits.temporaryBytes), '--tmpfs', '/tmp'],
    // Otherwise only root could enter the parent of a mount point.
    ...[PROGRAM_DIR, ...new Set(targets.map(dirname))].flatMap(path => ['--dir', path]),
    ...SYSTEM_PATHS.flatMap(path => ['--ro-bind-try', path, path]),
    ...Object.entries({ ...launchers, ...spec.programs }).flatMap(([name, path]) =>
      path === undefined ? [] : ['--ro-bind', path, `${PROGRAM_DIR}/${name}`],
    ),
    ...mounts.flatMap(each => [each.isWritable ? '--bind' : '--ro-bind', each.source, each.target]),
    ...Object.keys(files).flatMap((path, index) => {
      return ['--perms', '0444', '--file', String(FIRST_FILE_FD + index), path]
    }),
    ['--chdir', '/', '--', '/bin/cat'],
  ].flat()
}

/** Returns a command that runs the program, without privileges, in the sandbox of a process. */
export function enterCommand(pid: number, spec: SandboxSpec, limits: GitLimits): readonly string[] {
  const { nsenter = '' } = requirePrograms('nsenter')
  const { cwd = '/', fileBytes = limits.temporaryBytes } = spec
  // File modes are part of a service's spec, so they must not depend on the daemon's umask.
  const script = `umask 022 && cd "$0" && export PATH=${PROGRAM_DIR}:/usr/bin:/bin && exec "$@"`
  return [
    [nsenter, `--target=${pid}`, '--mount', '--pid', '--ipc', '--root', '--wd', '--'],
    // Only a sandbox has this path, so nothing runs if a process of the host has reused the PID.
    [`${PROGRAM_DIR}/setpriv`, `--reuid=${SANDBOX_ID}`, `--regid=${SANDBOX_ID}`, '--clear-groups'],
    ['--inh-caps=-all', '--bounding-set=-all', '--no-new-privs', '--', `${PROGRAM_DIR}/prlimit`],
    [`--data=${limits.memoryBytes}`, `--fsize=${fileBytes}`, '--core=0', '--'],
    ['/bin/sh', '-c', script, cwd, ...spec.argv],
  ].flat()
}
