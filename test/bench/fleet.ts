// npm run bench -- fleet [--nodes N] [--keepers N] [--only tenth,raft,etcd] [--against COMMIT]
// Runs a cluster of N nodes with 50 tasks each on one machine. The managers, their network and the
// agent sessions are real. Docker is replaced by a fake engine that responds immediately. The
// `peer` column shows the same managers with their state in etcd. SKEIN_PROFILE=DIR writes a CPU
// profile for each process and phase. With 100,000 tasks, starting the profiler blocks the leader
// for long enough that another leader is elected.
import type { Benchmark, Row, Target } from './report.ts'
import { OWN_TREE } from './checkout.ts'
import { compareWith } from './fleet/against.ts'
import { type Figures, type FleetOptions, runFleet } from './fleet/run.ts'
import { type Size, sizeOf } from './fleet/size.ts'
import { MARGIN, atMost, vsElectionTimeout, vsReference } from './targets.ts'

const NODES = 2_000
const PARTS = ['tenth', 'raft', 'etcd'] as const
const MB = 1e6
/**
 * Maximum factor by which cost may grow when the cluster is ten times as large: linear growth plus
 * 20%.
 */
const MAX_GROWTH = 12
/** In a smaller fleet, fixed costs dominate the per-task results. */
const MIN_CHECKED_NODES = 200

export const fleetBenchmark: Benchmark = async ({
  rounds,
  seconds,
  only,
  nodes = NODES,
  keepers,
  against,
  log,
}) => {
  const parts = PARTS.filter(part => only === undefined || only.split(',').includes(part))
  if (parts.length === 0) throw new Error(`--only takes some of ${PARTS.join(',')}`)
  const [size, tenth] = [sizeOf(nodes, keepers), sizeOf(Math.ceil(nodes / 10), keepers)]
  const fleetOf = (part: (typeof PARTS)[number]): FleetOptions => ({
    size: part === 'tenth' ? tenth : size,
    store: part === 'etcd' ? part : 'raft',
    tree: OWN_TREE,
    lab: 'skein-fleet',
    log,
  })
  if (against !== undefined) {
    const [part, ...others] = parts
    if (!part || others.length > 0)
      throw new Error('--against requires a single variant, such as --only tenth')
    return compareWith(against, rounds, fleetOf(part))
  }
  const figures: Record<(typeof PARTS)[number], Figures[]> = { tenth: [], raft: [], etcd: [] }
  for (let round = 1; round <= rounds; round++)
    for (const part of parts) {
      const fleet = fleetOf(part)
      log(`round ${round} of ${rounds}: ${fleet.size.nodes} nodes, state in ${fleet.store}`)
      figures[part].push(await runFleet(fleet, seconds * 1000))
    }
  const small = rows(tenth, figures.tenth, []).map(({ what, unit, skein, peer }) => ({
    what: `a tenth: ${what}`,
    unit,
    skein,
    peer,
  }))
  const all = [
    ...rows(size, figures.raft, figures.etcd),
    ...small,
    ...growth(figures.tenth, figures.raft),
  ]
  return all.filter(({ skein, peer }) => skein.length + peer.length > 0)
}

/** Returns the cost of running the full fleet relative to a fleet one tenth the size. */
function growth(tenth: readonly Figures[], whole: readonly Figures[]): readonly Row[] {
  const row = (what: string, value: (figures: Figures) => number): Row => ({
    what: `ten times the size: ${what}`,
    unit: '×',
    skein: whole.flatMap((figures, at) => (tenth[at] ? value(figures) / value(tenth[at]) : [])),
    peer: [],
    target: atMost(MAX_GROWTH),
  })
  return [
    row('time until all tasks run', f => f.created),
    row('CPU time of the managers for that', f => f.managersCpu),
    row('CPU time of the managers for the update', f => f.updateCpu),
    row('memory of a manager', f => f.peakBytes),
  ]
}

function rows(size: Size, raft: readonly Figures[], etcd: readonly Figures[]): readonly Row[] {
  const row = (
    what: string,
    unit: Row['unit'],
    value: (figures: Figures) => number,
    target?: Target,
  ): Row => ({
    what,
    unit,
    skein: raft.map(value),
    peer: etcd.map(value),
    ...(raft.length > 0 && target && { target }),
  })
  const { nodes, tasks, updatedServices, lostNodes } = size
  // Each recorded baseline is the worse of two results, one with 200 nodes and one with 2,000.
  const perTask = (recorded: number, unit: Row['unit']): Target | undefined =>
    nodes >= MIN_CHECKED_NODES ? vsReference(recorded, unit) : undefined
  return [
    row('nodes joined', '/s', ({ joined }) => nodes / joined),
    row(
      `${tasks} tasks, from created to running`,
      '/s',
      f => tasks / f.created,
      perTask(995, '/s'),
    ),
    row('  CPU time of the leader for each', 'ms', f => (f.leaderCpu / tasks) * 1000),
    row(
      '  CPU time of all managers for each',
      'ms',
      f => (f.managersCpu / tasks) * 1000,
      perTask(1.23, 'ms'),
    ),
    row(
      '  CPU time of all agents for each',
      'ms',
      f => (f.agentsCpu / tasks) * 1000,
      perTask(0.87, 'ms'),
    ),
    row(`rolling update of ${updatedServices} services`, 's', f => f.updated),
    row('  CPU time of all managers', 's', f => f.updateCpu),
    row(`${lostNodes} nodes lost, all their tasks running elsewhere`, 's', f => f.lost),
    row(
      'leader killed under load, next write accepted',
      's',
      f => f.nextWrite,
      vsElectionTimeout(0.87, MARGIN.peak),
    ),
    row('  all sessions back', 's', f => f.back),
    row('sessions lost beside those of the killed leader', 'times', f => f.sessionsLost, atMost(0)),
    row('memory of a manager at rest', 'MB', f => f.restBytes / MB),
    row('  at most', 'MB', f => f.peakBytes / MB, vsReference(recordedPeakMb(nodes), 'MB')),
    row(
      'share of a core that a manager needs at rest',
      '%',
      f => f.restCpu * 100,
      vsReference(8.6, '%'),
    ),
    row('bytes that a new task costs each agent', 'kB', f => f.changeBytes / 1000),
  ]
}

/**
 * Interpolates linearly between the recorded results: 307 MB with 200 nodes and 1,243 MB with 2,000
 * nodes.
 */
function recordedPeakMb(nodes: number): number {
  return 307 + (Math.max(0, nodes - 200) / 1_800) * (1_243 - 307)
}
