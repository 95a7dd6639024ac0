// Logs in to a host and collects the facts that decide whether Skein can be installed on it. The
// script changes nothing.
import { messageOf } from '../../runtime/errors.ts'
import type { CommandContext } from '../context.ts'
import { Failure } from '../failure.ts'
import type { ReleaseId } from '../release.ts'
import { type PackageManager, RECOMMENDED, REQUIREMENTS } from './requirements.ts'
import { asRoot, type Shell } from './shell.ts'

export interface ProbedHost {
  /** The CPU architecture in Debian's terms, such as amd64. */
  readonly architecture: string
  /** The version of the GNU C library, or '' if the host uses another C library. */
  readonly glibc: string
  /** The version is '' if Skein is not installed. */
  readonly installed: ReleaseId
  /** The version is '' if the daemon does not respond. */
  readonly running: ReleaseId
  /** The node that the daemon belongs to, or '' if there is none. */
  readonly nodeId: string
  readonly isDebianPackage: boolean
  readonly isContainer: boolean
  readonly hasSystemd: boolean
  readonly isUnitActive: boolean
  readonly hasEngine: boolean
  readonly packageManager: PackageManager | undefined
  /** The keys of REQUIREMENTS, and the Debian packages, that the host lacks. */
  readonly missing: readonly string[]
  /** The keys of RECOMMENDED that the host lacks. */
  readonly missingRecommended: readonly string[]
  /** The free space in each directory that an installation writes to; -1 if it is read-only. */
  readonly freeBytes: Readonly<Record<string, number>>
}

/** Prints lines of the form `KEY VALUE`. $depends lists the dependencies of the Debian package. */
const PROBE = `has() { command -v "$1" >/dev/null 2>&1; }
status() { dpkg-query -W -f '\${db:Status-Status}\\n' "$1" 2>/dev/null; }
echo "machine $(uname -m)"
getconf GNU_LIBC_VERSION 2>/dev/null
timeout 20 skein version 2>/dev/null | awk '/^[A-Z]/ { part = $1 } /^ (Version|Build):/ { print part $1, $2 }'
timeout 20 skein swarm info 2>/dev/null | grep NodeID:
dirs=/usr/local/lib
case $(status skein) in
  '' | not-installed | config-files) if has skein || ! has apt-get; then depends=; fi ;;
  *) echo deb; dirs="$dirs /usr/lib" ;;
esac
for name in $depends; do status "$name" | grep -qx installed || echo "missing $name"; done
timeout 10 docker container inspect skein >/dev/null 2>&1 && echo container
[ -d /run/systemd/system ] && echo systemd
systemctl is-active --quiet skein.service 2>/dev/null && echo active
{ has dockerd || [ -S /var/run/docker.sock ]; } && echo engine
if has apt-get; then echo manager apt; elif has dnf; then echo manager dnf; fi
for name in $recommended; do has "$name" || echo "recommended $name"; done
for name in $required; do
  case $name in
    *.so.*) [ -z "$(env LD_PRELOAD="$name" true 2>&1)" ] ;;
    *) has "$name" ;;
  esac || echo "missing $name"
done
for dir in $dirs; do
  [ -d "$dir" ] || dir=\${dir%/*}
  if [ -w "$dir" ]; then echo "free $dir $(df -Pk "$dir" | awk 'NR == 2 { print $4 }')"; else echo "free $dir -1"; fi
done`

const ARCHITECTURES: Readonly<Record<string, string>> = { x86_64: 'amd64', aarch64: 'arm64' }

/**
 * @param depends Debian packages to look for if the host uses the package or has no Skein yet
 * @throws Failure if the login fails or does not give root privileges
 */
export async function probeHost(
  context: CommandContext,
  host: Shell,
  depends: readonly string[],
): Promise<ProbedHost> {
  const [program, ...args] = asRoot(host, PROBE, {
    depends: depends.join(' '),
    recommended: Object.keys(RECOMMENDED).join(' '),
    required: Object.keys(REQUIREMENTS).join(' '),
  })
  const output = await context.runProgram(program, args, '').catch((cause: unknown) => {
    context.interrupt.throwIfAborted()
    const reason = messageOf(cause).trim().split('\n').at(-1)
    throw new Failure(`cannot run commands as root on ${host.name}: ${reason}`, { cause })
  })
  const lines = output.split('\n').map(line => line.trim().split(' '))
  const all = (key: string): string[][] => lines.filter(([first]) => first === key)
  const value = (key: string): string => all(key)[0]?.[1] ?? ''
  const has = (key: string): boolean => all(key).length > 0
  const release = (part: string): ReleaseId => ({
    version: value(`${part}:Version:`),
    build: value(`${part}:Build:`),
  })
  // A forced command or a login script can succeed without running the script.
  if (!has('machine'))
    throw new Failure(
      `cannot run commands as root on ${host.name}: ${output.trim() || 'no output'}`,
    )
  return {
    architecture: ARCHITECTURES[value('machine')] ?? value('machine'),
    glibc: value('glibc'),
    installed: release('Client'),
    running: release('Server'),
    nodeId: value('NodeID:'),
    isDebianPackage: has('deb'),
    isContainer: has('container'),
    hasSystemd: has('systemd'),
    isUnitActive: has('active'),
    hasEngine: has('engine'),
    packageManager: (['apt', 'dnf'] as const).find(name => name === value('manager')),
    missing: [...new Set(all('missing').map(([, name = '']) => name))],
    missingRecommended: all('recommended').map(([, name = '']) => name),
    freeBytes: Object.fromEntries(
      all('free').map(([, dir = '', kib]) => [dir, Math.max(-1, Number(kib) * 1024)]),
    ),
  }
}
