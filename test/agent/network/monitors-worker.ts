// The part of monitors.e2e.test.ts that runs in a separate network namespace. It prints the faults
// that the drift check has missed, and the pids of the monitors.
import assert from 'node:assert'
import { execSync } from 'node:child_process'
import { setTimeout as sleep } from 'node:timers/promises'
import { HostFirewall } from '../../../agent/network/host-firewall/host-firewall.ts'
import { readDevices } from '../../../agent/network/kernel/apply.ts'
import { HostFactsReader } from '../../../agent/network/kernel/facts.ts'
import { show } from '../../../agent/network/kernel/show.ts'
import { CommandOutputCache } from '../../../agent/network/readings.ts'
import { type Commands, hostCommands, toolEnv } from '../../../agent/tools/commands.ts'
import { KernelMonitors, REFRESH_MS } from '../../../agent/tools/monitors.ts'
import { interfacesOf } from '../../../daemon/host/interfaces.ts'
import { systemClock } from '../../../runtime/clock.ts'
import { systemKernelFiles } from '../../../runtime/kernel-files.ts'
import { silentLog } from '../../../runtime/log.ts'

const FAULTS = [
  'ip link set ovb1 mtu 1300',
  'ip link set ovb1 alias other',
  'ip link set ovb1 type bridge nf_call_iptables 1',
  'bridge link set dev vx hairpin on',
  'bridge fdb del 02:00:00:00:00:05 dev vx self',
  'ip neigh replace 10.0.0.5 lladdr 02:00:00:00:00:05 dev ovb1 nud stale',
  'ip route add 10.1.0.0/24 dev ovb1 table 79',
  'ip rule add fwmark 1 table 79',
  'ip addr add 10.2.0.1/24 dev ovb1',
  'ip link del vx',
  'nft add element ip t s { 10.0.0.9 }',
  'iptables -A FORWARD -j ACCEPT',
  'iptables -R FORWARD 1 -j RETURN',
  'nft flush ruleset',
]

const sh = (line: string): string => execSync(line, { encoding: 'utf8', env: toolEnv() })
let [nowMs, runs] = [0, 0]
const clock = { ...systemClock, monotonic: () => nowMs }
const files = { ...systemKernelFiles }
const monitors = new KernelMonitors(clock, files)
const commands: Commands = {
  run(...given) {
    runs++
    return hostCommands.run(...given)
  },
  stamp: subject => monitors.stamp(subject),
}
const cache = new CommandOutputCache(commands)
const monitorPids = (): number[] =>
  sh(`pgrep -P ${process.pid} -x 'ip|nft'`).trim().split('\n').map(Number)

/** Repeats a check until it starts no program. */
async function untilFree(check: () => Promise<unknown>): Promise<void> {
  for (let attempt = 0; attempt < 100; attempt++) {
    runs = 0
    await check()
    if (runs === 0) return
    await sleep(50)
  }
  throw new Error(`programs are started although nothing has changed: ${String(check)}`)
}

async function recordIfChanged(): Promise<void> {
  if (await cache.areSame()) return
  cache.begin()
  await readDevices(cache)
  await show(cache, 'ip', ['rule show', 'route show table all'])
  await show(cache, 'ip', ['neigh show nud permanent'])
  await show(cache, 'bridge', ['fdb show'])
  await cache.run(['nft', '-s', '-f', '-'], 'list table ip t\n', 20_000)
  await cache.run(['iptables', '-S'], undefined, 20_000)
  cache.end()
}

sh(`set -e; sysctl -qew net.ipv6.conf.default.disable_ipv6=1
ip link add ovb1 up type bridge; ip addr add 10.0.0.1/24 dev ovb1
ip link add vx up master ovb1 type vxlan id 1 dstport 4789; ip link set lo up
bridge fdb add 02:00:00:00:00:05 dev vx dst 192.0.2.5 self
ip neigh add 10.0.0.5 lladdr 02:00:00:00:00:05 dev ovb1
nft 'add table ip t; add set ip t s { type ipv4_addr; }'`)

const missed: string[] = []
for (const fault of FAULTS) {
  await untilFree(recordIfChanged)
  sh(fault)
  if (await cache.areSame()) missed.push(fault)
}

const firewall = new HostFirewall({ clock, log: silentLog, commands })
for (const fault of ['iptables -P INPUT DROP', 'iptables -F']) {
  await untilFree(() => firewall.ensure(false))
  sh(fault)
  await firewall.ensure(false)
  if (!sh('iptables -S INPUT').includes('-j ACCEPT')) missed.push(fault)
}

const facts = new HostFactsReader(commands, clock, () => '')
const interfaces = interfacesOf(clock, '/nonexistent', commands)
async function describeHost(): Promise<string> {
  nowMs += 20_000
  return JSON.stringify([await facts.read('10.0.0.1'), interfaces()])
}
await untilFree(describeHost)
sh('ip addr add 10.3.0.1/32 dev lo; ip route add 10.4.0.0/24 dev lo')
assert.match(await describeHost(), /10\.4\.0\.0\/24.*10\.3\.0\.1/)

for (const [at, signal] of ['SIGSTOP', 'SIGKILL'].entries()) {
  await untilFree(recordIfChanged)
  const pids = monitorPids()
  for (const pid of pids) process.kill(pid, signal)
  await recordIfChanged()
  sh(`ip link set ovb1 mtu ${1400 + at}`)
  if (await cache.areSame()) missed.push(`a change after ${signal}`)
  if (signal === 'SIGSTOP') for (const pid of pids) process.kill(pid, 'SIGCONT')
}
nowMs += REFRESH_MS
await untilFree(recordIfChanged)

const stampWith = (suffix: string, edit: (text: string) => string): string | undefined => {
  files.read = path => {
    const text = systemKernelFiles.read(path)
    return path.endsWith(suffix) ? edit(text ?? '') : text
  }
  return monitors.stamp('iptables')
}
const pids = monitorPids()
if (stampWith('/ip_tables_names', () => 'filter\n')) missed.push('iptables-legacy')
if (stampWith('/status', text => `VmRSS: 99999 kB\n${text}`)) missed.push('an oversized monitor')
console.log(JSON.stringify({ missed, pids }))
