// Checks that the host's tools are installed and recent enough.
import { RESTIC_MINIMUM, RESTIC_UPGRADE } from '../../agent/volumes/restic/errors.ts'
import { BASE_PROGRAMS, type ScriptProgram, shellCommand } from '../../runtime/shell-script.ts'
import type { HostFinding, RunProgram } from './finding.ts'

interface HostTool {
  readonly name: string
  /** The feature that needs the tool. Unset if every node needs it. */
  readonly purpose?: string
  /** Unset if Skein uses nothing that depends on the version. */
  readonly version?: { readonly flag: string; readonly pattern: RegExp; readonly minimum: string }
  readonly upgrade?: string
}

const since = (minimum: string, pattern = / v(\d[\d.]*)/, flag = '--version') => ({
  version: { minimum, pattern, flag },
})

const TOOLS: readonly HostTool[] = [
  // For alternative device names. Versions before 5.8 print only a date, which results in a note.
  { name: 'ip', ...since('5.5', /iproute2-v?(\d[\d.]*)/, '-V') },
  // Part of the same package as ip.
  { name: 'bridge' },
  // For --terse. Whether nft accepts Skein's rules is tested by loading them (see network.ts).
  { name: 'nft', ...since('0.9.3') },
  // For --wait with a timeout.
  { name: 'iptables', ...since('1.6') },
  { name: 'conntrack', ...since('1.4') },
  { name: 'ping' },
  { name: 'flock' },
  { name: 'sysctl' },
  { name: 'nsenter' },
  { name: 'tc', purpose: 'to run sealed copies of stacks' },
  // For a negative --modify-window, and --sparse with --inplace.
  { name: 'rsync', purpose: 'to move volumes', ...since('3.1.3', /version v?(\d[\d.]*)/) },
  {
    name: 'restic',
    purpose: 'to back up volumes',
    ...since(RESTIC_MINIMUM, /restic (\d[\d.]*)/, 'version'),
    upgrade: RESTIC_UPGRADE,
  },
]
const PACKAGES =
  'apt install iproute2 nftables iptables conntrack iputils-ping util-linux procps, or: dnf install iproute nftables iptables-nft conntrack-tools iputils util-linux procps-ng'
const NEWER_SYSTEM = 'upgrade the operating system, for example to Debian 12 or Ubuntu 24.04'
const LIST_ABSENT = 'for name; do command -v "$name" >/dev/null || echo "$name"; done'
const part = 'programs'

export async function checkPrograms(run: RunProgram): Promise<readonly HostFinding[]> {
  const names = [...TOOLS, ...BASE_PROGRAMS].map(({ name }) => name)
  const { output } = await run(shellCommand(LIST_ABSENT, ...names))
  const absent = new Set(output.split('\n'))
  const required = TOOLS.filter(({ purpose }) => !purpose).map(({ name }) => name)
  const missing = required.filter(name => absent.has(name))
  const checked = TOOLS.map(async (tool): Promise<readonly HostFinding[]> => {
    if (!absent.has(tool.name)) return checkVersion(tool, run)
    const text = `${tool.name} is missing; it is needed ${tool.purpose}`
    return tool.purpose ? [{ part, verdict: 'note', text }] : []
  })
  const findings = (await Promise.all(checked)).flat()
  if (missing.length > 0)
    findings.unshift({
      part,
      verdict: 'fault',
      text: `missing: ${missing.join(' ')}`,
      next: PACKAGES,
    })
  findings.push(...scriptFaults(BASE_PROGRAMS.filter(({ name }) => absent.has(name))))
  if (findings.some(({ verdict }) => verdict === 'fault')) return findings
  return [{ part, verdict: 'ok', text: required.join(' ') }, ...findings]
}

/** Reports the missing programs that Skein's shell scripts call. */
function scriptFaults(missing: readonly ScriptProgram[]): readonly HostFinding[] {
  if (missing.length === 0) return []
  const list = (key: keyof ScriptProgram): string =>
    [...new Set(missing.map(program => program[key]))].join(' ')
  const next = `apt install ${list('debian')}, or: dnf install ${list('rpm')}`
  return [{ part, verdict: 'fault', text: `missing: ${list('name')}`, next }]
}

async function checkVersion(
  { name, purpose, version, upgrade = NEWER_SYSTEM }: HostTool,
  run: RunProgram,
): Promise<readonly HostFinding[]> {
  if (!version) return []
  const { flag, pattern, minimum } = version
  const found = pattern.exec((await run([name, flag])).output)?.[1]
  const needed = `${minimum} or newer is needed${purpose ? ` ${purpose}` : ''}`
  if (found === undefined)
    return [{ part, verdict: 'note', text: `"${name} ${flag}" printed no version; ${needed}` }]
  if (found.localeCompare(minimum, 'en', { numeric: true }) >= 0) return []
  const text = `${name} ${found} is too old; ${needed}`
  return [{ part, verdict: purpose ? 'note' : 'fault', text, next: upgrade }]
}
