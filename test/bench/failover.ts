// Measures how long a cluster of three real daemons is unavailable for writes after its leader is
// killed, partitioned or stopped gracefully.
import { setTimeout as sleep } from 'node:timers/promises'
import { unary } from '../../proto/call.ts'
import { Lab } from '../lab/lab.ts'
import type { Host } from '../lab/lab.ts'
import { Managers } from '../chaos/managers.ts'
import { until } from '../support/cluster.ts'
import { besideCommit, type Build } from './checkout.ts'
import { CLOSELY_WATCHED, longestBlockMs } from './scrape.ts'
import type { Benchmark, Row, Target } from './report.ts'
import { MARGIN, vsElectionTimeout, vsReference } from './targets.ts'

const LAB = 'skein-failover'
const SETTLE_MS = 60_000
const ATTEMPT_MS = 5_000

type Outages = ReadonlyMap<string, readonly Outage[]>

export const failoverBenchmark: Benchmark = async ({ rounds, only, against, log }) => {
  const blows = Object.entries(BLOWS).filter(([name]) => only === undefined || name === only)
  if (blows.length === 0) throw new Error(`--only takes one of ${Object.keys(BLOWS).join(', ')}`)
  if (against === undefined) return rows(await measure(blows, rounds, { lab: LAB, log }))
  const [own, other] = await besideCommit(against, log, build => measure(blows, rounds, build))
  const peers = rows(other)
  // The limits apply to one cluster on an idle machine.
  return rows(own).map(({ what, unit, skein }, at) => ({
    what,
    unit,
    skein,
    peer: peers[at]?.skein ?? [],
  }))
}

async function measure(
  blows: readonly (readonly [name: string, Blow])[],
  rounds: number,
  { lab: name, log, launcher }: Pick<Build, 'lab' | 'log'> & Partial<Build>,
): Promise<Outages> {
  await (await Lab.attach(name).catch(() => undefined))?.down()
  const lab = await Lab.up({ hosts: 3, name, engines: false, log })
  try {
    const managers = await Managers.up(lab, () => undefined, {
      fakeClocks: false,
      smallDisk: false,
      env: CLOSELY_WATCHED,
      ...(launcher && { launcher }),
    })
    managers.supervise()
    const outages = new Map(blows.map(([name]) => [name, [] as Outage[]]))
    for (let round = 1; round <= rounds; round++) {
      log(`round ${round} of ${rounds}`)
      for (const [name, blow] of blows) outages.get(name)?.push(await outage(managers, blow))
    }
    await managers.leaveAlone()
    return outages
  } finally {
    await lab.down()
  }
}

interface Outage {
  /** Time from the fault until another manager accepts a write that was sent after the fault. */
  readonly seconds: number
  readonly longestBlockMs: number
}

/** Takes down the leader. Returns a function that restores the cluster. */
type Blow = (managers: Managers, leader: Host) => Promise<() => Promise<void>>

const kill: Blow = async (managers, leader) => {
  managers.hold(leader)
  managers.kill(leader)
  return async () => managers.release(leader)
}
const cutOff: Blow = async (managers, leader) => {
  await managers.cluster.lab.partition(leader.name)
  return () => managers.cluster.lab.heal()
}
const stop: Blow = async (managers, leader) => {
  managers.hold(leader)
  process.kill(managers.cluster.daemonPid(leader), 'SIGTERM')
  return async () => managers.release(leader)
}

const BLOWS: Readonly<Record<string, Blow>> = { kill, cut: cutOff, stop }

let written = 0

async function outage(managers: Managers, blow: Blow): Promise<Outage> {
  let leader: Host | undefined
  // Retry, because a manager may time out on a busy machine.
  await until(
    async () => {
      leader = (await managers.settled()) ? await managers.leader() : undefined
      return leader !== undefined
    },
    SETTLE_MS,
    () => 'the cluster is not whole',
  )
  const via = managers.hosts.find(host => host !== leader)
  if (!leader || !via) throw new Error('no leader')
  const control = managers.control(via)
  const survivors = managers.hosts.filter(host => host !== leader)
  await longestBlockMs(survivors)
  const startMs = performance.now()
  const makeWhole = await blow(managers, leader)
  for (;;) {
    const spec = { annotations: { name: `failover-${++written}` }, data: new Uint8Array([1]) }
    try {
      await unary(control, control.createConfig, { spec }, { timeoutMs: ATTEMPT_MS })
      break
    } catch {
      await sleep(5)
    }
  }
  const seconds = (performance.now() - startMs) / 1000
  const blockMs = await longestBlockMs(survivors)
  await makeWhole()
  return { seconds, longestBlockMs: blockMs }
}

function rows(outages: Outages): readonly Row[] {
  const lasted = (blow: string): number[] => (outages.get(blow) ?? []).map(({ seconds }) => seconds)
  const killed = lasted('kill')
  const blockMs = Math.max(...[...outages.values()].flat().map(outage => outage.longestBlockMs))
  const all = [
    row('leader SIGKILLed, next write accepted', killed, vsElectionTimeout(0.19)),
    row(
      '  the worst',
      killed.length === 0 ? [] : [Math.max(...killed)],
      vsElectionTimeout(0.44, MARGIN.peak),
    ),
    row("leader's host cut off, next write accepted", lasted('cut'), vsElectionTimeout(0.88)),
    row(
      'leader stopped in order, next write accepted',
      lasted('stop'),
      vsElectionTimeout(0.04, MARGIN.peak),
    ),
    {
      what: 'longest block of a survivor’s event loop in all that',
      unit: 'ms',
      skein: [blockMs],
      peer: [],
      target: vsReference(40, 'ms', MARGIN.peak),
    } satisfies Row,
  ]
  return all.filter(({ skein }) => skein.length > 0)
}

function row(what: string, skein: readonly number[], target: Target): Row {
  return { what, unit: 's', skein, peer: [], target }
}
