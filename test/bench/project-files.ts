// Deploys a read-only directory from a remote client to two hosts, and compares that with copying
// it to both with rsync.
import { randomBytes } from 'node:crypto'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { unary } from '../../proto/call.ts'
import type { Host, Lab } from '../lab/lab.ts'
import { countRunning, secondsUntil } from './engine.ts'
import type { Benchmark, Row } from './report.ts'
import { type Control, skein } from './skein.ts'
import { COMMAND, IMAGE, onLab } from './system.ts'
import { MARGIN, atMost, costVsPeer, vsElectionTimeout } from './targets.ts'

const FILES = { small: 2_000, large: 20_000 } as const
const FILE_BYTES = 2_048
const LIMIT_S = 600
const PROBE_INTERVAL_MS = 50
/** The recorded ratios of Skein's time to rsync's. */
const RATIOS = { first: { small: 8.4, large: 3.4 }, unchanged: { small: 4.7, large: 3.2 } } as const
const RSYNC_CONFIG = 'use chroot = no\nuid = 0\ngid = 0\n[srv]\npath = /srv\nread only = no\n'
const COMPOSE = `services:
  web:
    image: ${IMAGE}
    command: ${JSON.stringify(COMMAND)}
    volumes: ["./site:/site:ro"]
    deploy: { mode: global }
`

type Size = keyof typeof FILES
type Phase = keyof typeof RATIOS
/** In seconds. `response` is the leader's longest API response during the deploy. */
type Times = Readonly<Record<'skein' | 'peer' | 'response', number>>
type Round = Readonly<Record<Size, Readonly<Record<Phase, Times>>>>

export const projectFilesBenchmark: Benchmark = async ({ rounds, log }) => {
  const all: Round[] = []
  for (let round = 1; round <= rounds; round++)
    all.push(await onLab(lab => measureRound(lab, log), log, 2))
  return [
    ...phaseRows(all, 'first'),
    ...phaseRows(all, 'unchanged'),
    {
      what: 'longest API response',
      unit: 's',
      skein: all.map(({ large }) => Math.max(large.first.response, large.unchanged.response)),
      peer: [],
      // A leader that stalls for an election timeout is replaced.
      target: vsElectionTimeout(0.5, 1),
    },
  ]
}

function phaseRows(all: readonly Round[], phase: Phase): readonly Row[] {
  const sizeRow = (size: Size): Row => ({
    what: `${phase} deploy of ${FILES[size]} files`,
    unit: 's',
    skein: all.map(round => round[size][phase].skein),
    peer: all.map(round => round[size][phase].peer),
    target: costVsPeer(RATIOS[phase][size], MARGIN.peak),
  })
  const growth = (side: keyof Times): number[] =>
    all.map(({ small, large }) => large[phase][side] / small[phase][side])
  const what = `${phase} deploy, ten times the files`
  return [
    sizeRow('small'),
    sizeRow('large'),
    { what, unit: '×', skein: growth('skein'), peer: growth('peer'), target: atMost(12) },
  ]
}

async function measureRound(lab: Lab, log: (line: string) => void): Promise<Round> {
  for (const host of lab.hosts) {
    host.disk.write('/opt/rsyncd.conf', RSYNC_CONFIG)
    const argv = ['rsync', '--daemon', '--no-detach', '--config=/opt/rsyncd.conf']
    await host.spawn(argv, { logFile: join(host.dir, 'rsync.log') })
  }
  const system = skein()
  await system.up(lab)
  const [cluster, leader] = [system.cluster(), await system.leader()]
  const rights = ['--right=view', '--right=deploy', '--stack=small', '--stack=large']
  await cluster.run(leader, 'role', 'create', ...rights, 'sites')
  const env = { SKEIN_TOKEN: await cluster.run(leader, 'token', 'create', '--role=sites', 'ci') }
  const command = cluster.command('-H', `https://${leader.address}:2443`, 'deploy', '--detach')

  const measure = async (size: Size): Promise<Round[Size]> => {
    const cwd = `/home/ann/${size}`
    const label = system.label(`${size}_web`)
    lab.client.disk.write(`${cwd}/compose.yml`, COMPOSE)
    for (let n = 0; n < FILES[size]; n++)
      lab.client.disk.write(`${cwd}/site/${Math.floor(n / 100)}/${n}`, randomBytes(FILE_BYTES))
    const run = async (argv: readonly string[]): Promise<void> => {
      const { code, stderr } = await lab.client.exec(argv, { cwd, env, timeoutMs: LIMIT_S * 1_000 })
      if (code !== 0) throw new Error(`${argv[0]} exited with ${code}: ${stderr}`)
    }
    // The client and the hosts share a file system. Skein syncs its files too.
    const sync = (): Promise<void> => run(['sync', '-f', '.'])
    const copyTo = ({ address }: Host): Promise<void> =>
      run(['rsync', '-a', 'site/', `rsync://${address}/srv/${size}`])
    const isUp = async (): Promise<boolean> =>
      (await countRunning(lab.hosts, label)) === lab.hosts.length
    const once = async (): Promise<Times> => {
      await sync()
      const peer = await secondsOf(() => Promise.all(lab.hosts.map(copyTo)).then(sync))
      const deploy = secondsOf(() => run(command).then(() => secondsUntil(size, LIMIT_S, isUp)))
      const response = await longestResponse(system.control(leader), deploy)
      const times = { skein: await deploy, peer, response }
      log(`${FILES[size]} files: ${JSON.stringify(times)}`)
      return times
    }
    const result = { first: await once(), unchanged: await once() }
    for (const host of lab.hosts) await requireFiles(host, label, FILES[size])
    return result
  }
  return { small: await measure('small'), large: await measure('large') }
}

async function requireFiles(host: Host, label: string, count: number): Promise<void> {
  const id = await host.docker('ps', '-q', '--filter', `label=${label}`)
  const found = Number(await host.docker('exec', id, 'sh', '-c', 'find /site -type f | wc -l'))
  if (found !== count) throw new Error(`the task on ${host.name} has ${found} of ${count} files`)
}

async function longestResponse(control: Control, during: Promise<unknown>): Promise<number> {
  const ended = Promise.allSettled([during])
  let longest = 0
  do longest = Math.max(longest, await secondsOf(() => unary(control, control.listNodes, {})))
  while (!(await Promise.race([ended, sleep(PROBE_INTERVAL_MS)])))
  return longest
}

async function secondsOf(act: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now()
  await act()
  return (performance.now() - startMs) / 1_000
}
