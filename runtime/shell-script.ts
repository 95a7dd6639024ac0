// A shell continues after a missing program in a pipeline, a condition or a command substitution,
// even with `set -e`, and the script then takes the empty output for a result. Every script
// therefore begins by looking for all of its programs, and does nothing if one is missing.
// test/tidy/scripts.test.ts checks that no script bypasses this or calls an unlisted program.

/** The programs that scripts call and that every node needs, by Debian package. */
const BASE_PACKAGES = {
  coreutils: `base64 basename cat chmod chown comm cp cut date dd df dirname du env head id ln ls
    mkdir mktemp mv nice readlink realpath rm rmdir seq sha256sum sleep sort stat sync tail timeout
    touch tr uname`,
  e2fsprogs: 'chattr',
  findutils: 'find xargs',
  grep: 'grep',
  gzip: 'gzip',
  mawk: 'awk',
  mount: 'mount umount',
  tar: 'tar',
  'util-linux': 'fallocate ionice setpriv unshare',
} as const
/** The programs that only one feature or an installation needs. */
const OTHER_PACKAGES = {
  dpkg: 'dpkg dpkg-deb',
  git: 'git',
  iproute2: 'ip',
  'libc-bin': 'getent',
  'openssh-client': 'ssh-keygen',
  passwd: 'groupadd useradd',
  restic: 'restic',
  rsync: 'rsync',
  sed: 'sed',
  'wireguard-tools': 'wg',
  'xz-utils': 'xz',
} as const
/** The packages that have another name on Fedora and RHEL. */
const RPM_NAMES: Readonly<Record<string, string>> = {
  iproute2: 'iproute',
  'libc-bin': 'glibc-common',
  mawk: 'gawk',
  mount: 'util-linux',
  'openssh-client': 'openssh',
  passwd: 'shadow-utils',
  'xz-utils': 'xz',
}

/** A program, and its package on Debian and Ubuntu, and on Fedora and RHEL. */
export interface ScriptProgram {
  readonly name: string
  readonly debian: string
  readonly rpm: string
}

export const BASE_PROGRAMS = programsIn(BASE_PACKAGES)
/** Every program that a script may call, by name. */
export const SCRIPT_PROGRAMS: ReadonlyMap<string, ScriptProgram> = new Map(
  [...BASE_PROGRAMS, ...programsIn(OTHER_PACKAGES)].map(program => [program.name, program]),
)

/**
 * The exit code of a script that lacks a program. Its standard error then has the whole message.
 * No tool uses this code, whereas 127 may also come from a script that has already done something.
 */
export const MISSING_PROGRAM = 97

/** The interpreter line and comments, or a PATH in which the programs have to be looked for. */
const PREAMBLE = /^(?:#.*\n|export PATH=\S+\n)*/
const COMMENT = /^\s*#.*/gm
/** Includes the characters of flags, paths and variables, so that their parts are not words. */
const WORD = /[\w$%./=-]+/g

/** Returns the command line that runs a script, with `args` as $1 and so on. */
export function shellCommand(script: string, ...args: readonly string[]): [string, ...string[]] {
  return ['sh', '-c', withProgramCheck(script), 'sh', ...args]
}

/** Returns a script that exits with MISSING_PROGRAM, before its first step, if it lacks one. */
export function withProgramCheck(script: string): string {
  return script.replace(PREAMBLE, preamble => preamble + programCheck(programsOf(script)))
}

/** Returns the lines that look for the programs. They use only the shell's built-in commands. */
export function programCheck(programs: readonly ScriptProgram[]): string {
  if (programs.length === 0) return ''
  const entries = programs.map(({ name, debian, rpm }) =>
    rpm === debian ? `${name}:${debian}` : `'${name}:${debian} (Fedora, RHEL: ${rpm})'`,
  )
  return `for needed in ${entries.join(' ')}; do
  command -v "\${needed%%:*}" >/dev/null && continue
  echo "\${needed%%:*} is not installed on this host; install the package \${needed#*:}" >&2
  exit ${MISSING_PROGRAM}
done
`
}

/**
 * Returns the listed programs that a script mentions anywhere, which includes nested scripts and
 * the commands of `xargs` and `find`. Data must therefore be passed in arguments or variables.
 */
export function programsOf(script: string): readonly ScriptProgram[] {
  const words = new Set(script.replace(COMMENT, '').match(WORD))
  return [...words].flatMap(word => SCRIPT_PROGRAMS.get(word) ?? [])
}

function programsIn(packages: Readonly<Record<string, string>>): readonly ScriptProgram[] {
  return Object.entries(packages).flatMap(([debian, names]) =>
    names.split(/\s+/).map(name => ({ name, debian, rpm: RPM_NAMES[debian] ?? debian })),
  )
}
