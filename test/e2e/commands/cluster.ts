import { closeSync, openSync, writeSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { nodeFs, readLog, segmentName } from 'raft-ts/storage'
import { shellQuote } from '../../../runtime/text.ts'
import type { Host } from '../../lab/lab.ts'
import { type Calls, type CommandScenario, scenario, SLEEPER } from './scenario.ts'
import { until } from '../../support/cluster.ts'

const dataDir = (host: Host): string => join(host.dir, 'skein')

async function joinArgs(c: Calls, host: Host, role: 'manager' | 'worker'): Promise<string> {
  const token = await c.cluster.token(role)
  return `--token ${token} --advertise-addr ${host.address} ${c.h1.address}:2377`
}

/**
 * Turns three hosts without daemons into a cluster: h1 is the leader, h2 a manager and h3 a worker.
 */
export const FORMING: readonly CommandScenario[] = [
  scenario('daemon', async c => {
    const args = `--data-dir ${dataDir(c.h1)} --engine-socket ${c.h1.dockerSocket}`
    await c.ok(args, /stopping/, { stop: { after: /skein is up/, signal: 'SIGTERM' } })
    await c.misused('--nope', /--nope/)
    await Promise.all(c.cluster.lab.hosts.map(host => c.cluster.startDaemon(host)))
  }),
  scenario('init', async c => {
    await c.ok(`--advertise-addr ${c.h1.address}`, /--token/)
    await c.fails(`--advertise-addr ${c.h1.address}`, /already/)
  }),
  scenario('swarm join-token', async c => {
    await c.ok('worker', /--token/)
    await c.misused('nope', /worker/)
  }),
  scenario('swarm join', async c => {
    const args = await joinArgs(c, c.h2, 'manager')
    await c.ok(args, /manager/, { on: c.h2 })
    await c.fails(args, /already/, { on: c.h2 })
  }),
  scenario('join', async c => {
    await c.fails(`--token nope ${c.h1.address}:2377`, /token/, { on: c.h3 })
    await c.ok(await joinArgs(c, c.h3, 'worker'), /worker/, { on: c.h3 })
    await c.until('node ls', /( Ready [^]*){3}/)
  }),
]

export const OPERATING: readonly CommandScenario[] = [
  scenario('swarm info', async c => {
    await c.ok('', /active/)
    await c.failsWithoutDaemon()
  }),
  scenario('manager status', async c => {
    await c.ok('', /h2/)
    await c.fails('', /manager/, { on: c.h3 })
  }),
  scenario('swarm update', async c => {
    await c.ok('--task-history-limit 3', /updated/i)
    await c.misused('--task-history-limit nope', /--task-history-limit/)
  }),
  scenario('swarm ca', async c => {
    await c.ok('', /BEGIN CERTIFICATE/)
    await c.ok('--rotate', /BEGIN CERTIFICATE/)
    await c.misused(`--rotate --ca-cert ${c.path('root.pem')}`, /--ca-key/)
  }),
  // Installing another version over SSH is covered by test/e2e/remote.release.test.ts.
  scenario('upgrade', async c => {
    await c.ok('--dry-run --verify', /can read the cluster state/)
    await c.ok('--check --format json', /^{"Version":.*"Nodes":\[\],"Blockers":\[\]/)
    await c.ok('', /All reachable nodes are running version/)
    await c.ok('--finish', /finalized/)
    await c.misused(`--package ${c.path('nope.deb')}`, /nope\.deb/)
  }),
  scenario('cluster backup', async c => {
    await c.ok(c.path('state.backup'), /Backed up cluster .* to .*state\.backup/)
    await c.ok(`verify ${c.path('state.backup')}`, /3 nodes/)
    await c.fails(`verify ${c.file('bad.backup', 'nope')}`, /backup/)
  }),
  scenario('cluster backups', async c => {
    const keys = c.file('state.env', 'RESTIC_PASSWORD=harbour\n')
    await c.fails('', /no scheduled backups/)
    await c.skein(`secret create state-backups ${keys}`)
    await c.skein(`cluster backup --to ${c.path('states')} --secret state-backups`)
    await c.ok('', /Last success: .* ago[^]*\n[\da-f]{8} /)
    await c.ok(`--from ${c.path('states')} --secret-file ${keys} -q`, /^[\da-f]{8}\n$/)
    await c.misused(`--from ${c.path('states')}`, /--secret-file/)
  }),
]

/** Scenarios that remove nodes, simulate the loss of managers or start another cluster. */
export const DISSOLVING: readonly CommandScenario[] = [
  scenario('swarm leave', async c => {
    // `service replace` needs data on the node that leaves.
    const mount = '--mount type=volume,src=member,dst=/data --constraint node.hostname==h3'
    await c.skein(`service create --name member ${mount} ${SLEEPER}`)
    await c.fails('', /--force/)
    await c.ok('', /left/, { on: c.h3 })
  }),
  scenario('node rm', async c => {
    await c.ok(
      '--force h3',
      /^h3\nWarning: node h3 has the only copy of these volumes: (\S+ \(set aside\), )*member(, \S+ \(set aside\))*;/,
    )
    await c.fails('h2', /manager/)
  }),
  scenario('service replace', async c => {
    await c.fails('--yes member', /no other node can run member\.1/)
    await c.skein('service update --detach --constraint-rm node.hostname==h3 member')
    await c.until('why member', /skein service replace member\.1/)
    await c.ok('--yes member.1', /will start empty on h[12]/)
    await c.until('service ls', /member .* 1\/1/)
    await c.skein('service rm member')
  }),
  scenario('host add', async c => {
    // Replaces ssh with a script that runs the command on h3, with this build on PATH.
    const [launcher = ''] = c.cluster.command()
    const shell = c.h3.command([
      'env',
      `PATH=${dirname(launcher)}:${c.h3.env()['PATH']}`,
      'sh',
      '-c',
    ])
    const ssh = c.file('ssh', `#!/bin/sh\nexec ${shell.map(shellQuote).join(' ')} "$2"\n`)
    await c.ok(`--ssh ${ssh} --advertise-addr ${c.h3.address} root@h3`, /Node h3 is ready/)
    await c.fails('--ssh false root@h3', /exit code 1/)
    await c.skein('swarm leave', c.h3)
  }),
  scenario('node unfence', async c => {
    await c.fails('', /no terminal is attached/)
    const recovery = await c.cluster.skein(c.h1, 'cluster', 'recover', '--yes')
    c.t.match(recovery, { code: 1, stderr: /leader/ }, 'a cluster with a quorum is not recovered')
    await c.cluster.stopDaemon(c.h2)
    await c.until('manager status', /There is no quorum/)
    const status = await c.cluster.skein(c.h1, 'status')
    c.t.match(status, { code: 9, stdout: /has no leader[^]*skein cluster recover/ })
    // The agent's session outlasts the quorum by a moment.
    await until(
      async () => (await c.cluster.skein(c.h1, 'node', 'unfence', '--yes')).code === 0,
      20_000,
      () => 'h1 is still connected to a leader',
    )
    await c.ok('--yes', /Fencing is off on this node/)
  }),
  scenario('cluster recover', async c => {
    await c.ok('--yes', /is now the only manager/)
  }),
  scenario('manager repair', async c => {
    await c.fails(`--data-dir ${dataDir(c.h1)} --yes`, /in use by process/)
    await damageLog(c.h2)
    await c.ok(`--data-dir ${dataDir(c.h2)} --yes`, /the log now ends at entry/, { on: c.h2 })
  }),
  scenario('swarm metrics-token', async c => {
    await c.fails('--out /dev/null/credentials', /credentials/)
    await c.ok('--rotate', /^SKNMET-1-/)
  }),
  scenario('swarm unlock-key', async c => {
    await c.fails('', /lock/)
    await c.skein('swarm update --autolock')
    await c.ok('', /swarm unlock/)
  }),
  scenario('swarm unlock', async c => {
    const input = await c.skein('swarm unlock-key --quiet')
    await c.cluster.stopDaemon(c.h1)
    await c.cluster.startDaemon(c.h1)
    await c.fails('', /key/, { input: 'nope' })
    await c.ok('', /^$/, { input })
    await c.until('node ls', /Leader/)
  }),
  scenario('cluster restore', async c => {
    const args = `${c.path('state.backup')} --advertise-addr ${c.h3.address}`
    await c.fails(args, /already|member|part of/)
    await c.skein('swarm leave --force')
    await c.ok(args, /3 nodes/, { on: c.h3 })
  }),
  scenario('swarm init', async c => {
    await c.ok(`--advertise-addr ${c.h1.address}`, /--token/)
    await c.fails(`--advertise-addr ${c.h1.address}`, /already/)
  }),
]

/** Overwrites bytes in the middle of a stopped manager's log. */
async function damageLog(host: Host): Promise<void> {
  const dir = join(dataDir(host), 'manager/raft/wal')
  const { tail } = await readLog(nodeFs, dir, { countOnly: true })
  if (!tail) throw new Error(`no log segment in ${dir}`)
  const file = openSync(join(dir, segmentName(tail.sequence)), 'r+')
  writeSync(file, Buffer.alloc(8, 0xff), 0, 8, Math.floor(tail.size / 2))
  closeSync(file)
}
