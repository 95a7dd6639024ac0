// Reads the engine's `iptables` setting, which its API does not report.
import { parseArgs } from 'node:util'
import { asObject, tryParseJson } from '../../../runtime/json.ts'
import type { KernelFiles } from '../../../runtime/kernel-files.ts'

/** The second path leads to the host's file when the daemon runs in a container. */
const PID_FILES: readonly string[] = ['/run/docker.pid', '/proc/1/root/run/docker.pid']
const CONFIG_FILE = '/etc/docker/daemon.json'

/** False if the engine's process cannot be found. */
export function isIptablesDisabled(files: Pick<KernelFiles, 'read'>): boolean {
  const pid = PID_FILES.map(path => files.read(path)?.trim()).find(Boolean)
  const [program = '', ...args] = (pid && files.read(`/proc/${pid}/cmdline`))?.split('\0') ?? []
  if (!program.includes('dockerd')) return false
  if (args.some(arg => /^--iptables=(?:0|f|false)$/i.test(arg))) return true
  const options = { 'config-file': { type: 'string', default: CONFIG_FILE } } as const
  const path = parseArgs({ args, options, strict: false }).values['config-file']
  const text = files.read(`/proc/${pid}/root/${String(path)}`) ?? ''
  return asObject(tryParseJson(text))['iptables'] === false
}
