// Compares raft-ts with etcd. Each runs as three processes, with mutual TLS between members and
// unencrypted logs on the same disk. Values are 256 bytes long, and each acknowledged write has
// been synced by a majority.
//
// The writers run outside the leader's process. For raft-ts, they run in another member, whose
// proposals use the existing gRPC stream between members. For etcd, the writer is a C client that
// calls KV.Put, which is etcd's only write API. The same client also calls KV.Put on the raft-ts
// leader, which shows what one call per write costs a Node server.
//
// Each configuration is warmed up before it is measured, because managers run for weeks and code
// that V8 has not compiled yet is not representative.
import { mkdtempSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { ensurePackages } from '../lab/install.ts'
import type { Driven } from './raft/drive.ts'
import { Etcd } from './raft/etcd.ts'
import { driveFloor } from './raft/floor.ts'
import { Members } from './raft/members.ts'
import { type Benchmark, median, type Row } from './report.ts'
import { MARGIN, rateVsPeer, vsReference } from './targets.ts'

const PROPOSERS = [1, 64, 1000]
const SECONDS = 2
/**
 * Number of proposers used to measure the cost of log encryption. Managers encrypt their logs, and
 * etcd does not.
 */
const SEALED_PROPOSERS = 64
/**
 * Minimum number of entries for a batch to count as full. 64 proposers produce batches of 64, but
 * the first and last batches in a measurement may be incomplete.
 */
const LARGE_BATCH = 63
/** Interval at which event loop delay is sampled. */
const SAMPLE_MS = 1
/** Warm-up time, long enough for performance to level off. */
const WARM_UP_SECONDS = 20
const GRPC_WARM_UP_SECONDS = 10
/** Directory for the logs. /tmp is avoided because it may be in memory. */
const DISK = '/var/tmp'

type Figures = Map<string, number[]>

export const raftBenchmark: Benchmark = async ({ rounds, log }) => {
  await ensurePackages(['etcd-server', 'nghttp2-client'], log)
  const dir = mkdtempSync(join(DISK, 'skein-bench-raft-'))
  const figures: Figures = new Map()
  const note = (what: string, value: number): void => {
    figures.set(what, [...(figures.get(what) ?? []), value])
  }
  const says = (who: string, driven: Driven): void => {
    note(`${who} rate`, driven.perSecond)
    note(`${who} p50`, driven.p50Ms)
    note(`${who} p99`, driven.p99Ms)
  }
  try {
    const members = await Members.up(join(dir, 'plain'))
    try {
      for (const proposers of PROPOSERS) {
        log(`${proposers} in the leader`)
        await members.driveLeader(proposers, WARM_UP_SECONDS)
        for (let round = 1; round <= rounds; round++) {
          says(`floor ${proposers}`, await driveFloor(join(dir, 'floor'), proposers, SECONDS))
          const before = await members.counts()
          const inside = await members.driveLeader(proposers, SECONDS)
          const after = await members.counts()
          says(`inside ${proposers}`, inside)
          note(`cpu ${proposers}`, inside.cpuUsPerEntry)
          const records = after.map((now, i) => now.records - (before[i]?.records ?? 0))
          const syncs = after.map((now, i) => now.syncs - (before[i]?.syncs ?? 0))
          for (const [i, count] of syncs.entries())
            note('syncs a record', count / (records[i] ?? 0))
          note(`entries a sync ${proposers}`, inside.entriesPerSync)
        }
        note('block', await longestBlock(members, proposers))
      }
      await besideEtcd(members, dir, rounds, says, log)
    } finally {
      await members.down()
    }
    log(`${SEALED_PROPOSERS} in the leader, logs sealed`)
    const sealed = await Members.up(join(dir, 'sealed'), true)
    try {
      await sealed.driveLeader(SEALED_PROPOSERS, WARM_UP_SECONDS)
      for (let round = 1; round <= rounds; round++) {
        const { perSecond, cpuUsPerEntry } = await sealed.driveLeader(SEALED_PROPOSERS, SECONDS)
        note('sealed rate', perSecond)
        note('sealed cpu', cpuUsPerEntry)
      }
    } finally {
      await sealed.down()
    }
  } finally {
    rmSync(dir, { recursive: true, force: true })
  }
  return rowsOf(figures)
}

/**
 * Measures throughput and latency with writers that run outside the leader's process. etcd is
 * stopped afterwards, because it uses CPU time even when idle.
 */
async function besideEtcd(
  members: Members,
  dir: string,
  rounds: number,
  says: (who: string, driven: Driven) => void,
  log: (line: string) => void,
): Promise<void> {
  const etcd = await Etcd.up(dir)
  try {
    for (const proposers of PROPOSERS) {
      log(`${proposers} over gRPC`)
      const turns = [
        ['grpc', (seconds: number) => members.driveFollower(proposers, seconds)],
        ['etcd', (seconds: number) => etcd.drive(proposers, seconds, dir)],
        ['calls', (seconds: number) => members.driveCalls(proposers, seconds, dir)],
      ] as const
      for (const [, drive] of turns) await drive(GRPC_WARM_UP_SECONDS)
      for (let round = 1; round <= rounds; round++)
        for (const [who, drive] of turns) says(`${who} ${proposers}`, await drive(SECONDS))
    }
  } finally {
    await etcd.down()
  }
}

/**
 * Returns the longest event loop stall of any member, in milliseconds. This is measured separately,
 * because sampling every millisecond adds significant load.
 */
async function longestBlock(members: Members, proposers: number): Promise<number> {
  await members.watch(SAMPLE_MS)
  await members.driveLeader(proposers, SECONDS)
  const counts = await members.counts()
  await members.watch(0)
  return Math.max(...counts.map(({ longestBlockMs }) => longestBlockMs))
}

function rowsOf(figures: Figures): readonly Row[] {
  const of = (what: string): readonly number[] => figures.get(what) ?? []
  const perConcurrency = PROPOSERS.flatMap((n): Row[] => {
    const name = `${n} ${n === 1 ? 'proposer' : 'proposers'}`
    return [
      {
        what: `${name} over gRPC (peer: etcd)`,
        unit: '/s',
        skein: of(`grpc ${n} rate`),
        peer: of(`etcd ${n} rate`),
        target: rateVsPeer(n === 1 ? 1.02 : n === 64 ? 4.27 : 6.88),
      },
      { what: '  p50', unit: 'ms', skein: of(`grpc ${n} p50`), peer: of(`etcd ${n} p50`) },
      { what: '  p99', unit: 'ms', skein: of(`grpc ${n} p99`), peer: of(`etcd ${n} p99`) },
      {
        what: `  a unary call for each write, answered by grpc-js (peer: etcd)`,
        unit: '/s',
        skein: of(`calls ${n} rate`),
        peer: of(`etcd ${n} rate`),
      },
      {
        what: `${name} in the leader (peer: the disk alone)`,
        unit: '/s',
        skein: of(`inside ${n} rate`),
        peer: of(`floor ${n} rate`),
        ...(n === 1000 && { target: rateVsPeer(0.194) }),
      },
      { what: '  p50', unit: 'ms', skein: of(`inside ${n} p50`), peer: of(`floor ${n} p50`) },
      { what: '  p99', unit: 'ms', skein: of(`inside ${n} p99`), peer: of(`floor ${n} p99`) },
      {
        what: '  CPU of the leader an entry',
        unit: 'µs',
        skein: of(`cpu ${n}`),
        peer: [],
        // The target applies only to full batches, because in a smaller batch the per-record
        // overhead is spread over fewer entries.
        ...(median(of(`entries a sync ${n}`)) >= LARGE_BATCH && {
          target: vsReference(n === 1000 ? 2.4 : 6.5, 'µs'),
        }),
      },
      { what: '  entries a sync', unit: 'entries', skein: of(`entries a sync ${n}`), peer: [] },
    ]
  })
  return [
    ...perConcurrency,
    {
      what: `${SEALED_PROPOSERS} proposers in the leader, logs sealed`,
      unit: '/s',
      skein: of('sealed rate'),
      peer: [],
    },
    { what: '  CPU of the leader an entry', unit: 'µs', skein: of('sealed cpu'), peer: [] },
    {
      what: 'longest block of a member’s event loop under proposers in the leader',
      unit: 'ms',
      skein: [Math.max(...of('block'))],
      peer: [],
      target: vsReference(19, 'ms', MARGIN.peak),
    },
    {
      what: 'syncs a record, every member',
      unit: 'syncs',
      skein: of('syncs a record'),
      peer: [],
      target: { text: '1 exactly', least: 1, most: 1 },
    },
  ]
}
