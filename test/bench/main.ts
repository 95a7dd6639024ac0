// `npm run bench` measures Skein and a comparable system in the same run and prints both results.
// `--check` fails on a regression (see targets.ts).
import { spawnSync } from 'node:child_process'
import { packagedNode } from '../runner/node.ts'
import { exitWithUsage, readArguments } from '../support/script-arguments.ts'
import { daemonLaunch, PLAIN_LAUNCH } from './launcher.ts'
import { withReferences } from './references.ts'
import { report, type Benchmark } from './report.ts'
import { checked } from './targets.ts'

const BENCHMARKS: Readonly<Record<string, () => Promise<Benchmark>>> = {
  api: async () => (await import('./api.ts')).apiBenchmark,
  backup: async () => (await import('./backup.ts')).backupBenchmark,
  'build-inputs': async () => (await import('./build-inputs.ts')).buildInputsBenchmark,
  commands: async () => (await import('./commands.ts')).commandsBenchmark,
  console: async () => (await import('./console.ts')).consoleBenchmark,
  encryption: async () => (await import('./encryption.ts')).encryptionBenchmark,
  endpoints: async () => (await import('./endpoints.ts')).endpointsBenchmark,
  fleet: async () => (await import('./fleet.ts')).fleetBenchmark,
  failover: async () => (await import('./failover.ts')).failoverBenchmark,
  footprint: async () => (await import('./footprint.ts')).footprintBenchmark,
  growth: async () => (await import('./growth.ts')).growthBenchmark,
  git: async () => (await import('./git.ts')).gitBenchmark,
  ingress: async () => (await import('./ingress.ts')).ingressBenchmark,
  saturation: async () => (await import('./saturation.ts')).saturationBenchmark,
  lists: async () => (await import('./lists.ts')).listsBenchmark,
  logs: async () => (await import('./logs.ts')).logsBenchmark,
  mistakes: async () => (await import('./mistakes.ts')).mistakesBenchmark,
  network: async () => (await import('./network.ts')).networkBenchmark,
  placement: async () => (await import('./placement.ts')).placementBenchmark,
  plan: async () => (await import('./plan.ts')).planBenchmark,
  'project-files': async () => (await import('./project-files.ts')).projectFilesBenchmark,
  raft: async () => (await import('./raft.ts')).raftBenchmark,
  rest: async () => (await import('./rest.ts')).restBenchmark,
  run: async () => (await import('./run.ts')).runBenchmark,
  scheduler: async () => (await import('./scheduler.ts')).schedulerBenchmark,
  'small-files': async () => (await import('./small-files.ts')).smallFilesBenchmark,
  starts: async () => (await import('./starts.ts')).startsBenchmark,
  store: async () => (await import('./store.ts')).storeBenchmark,
  volume: async () => (await import('./volume.ts')).volumeBenchmark,
  update: async () => (await import('./update.ts')).updateBenchmark,
  swarm: async () => (await import('./swarm.ts')).swarmBenchmark,
}

/**
 * Benchmarks that run in this process. To run them, the process is started with the same launch
 * settings as a daemon.
 */
const IN_PROCESS = new Set(['scheduler'])
/**
 * Per-benchmark overrides for the number of rounds. Failover times vary too much for a median of
 * three rounds, and a single round of the fleet benchmark takes 30 minutes. A round of the
 * placement benchmark is one seed.
 */
const ROUNDS: Readonly<Record<string, number>> = {
  failover: 10,
  fleet: 1,
  footprint: 1,
  mistakes: 1,
  placement: 20,
}
const LAUNCHED = 'SKEIN_BENCH_LAUNCHED'

const USAGE = `usage: npm run bench -- NAME [--check] [--json] [--rounds N] [--seconds N] [--only PART] [--nodes N] [--keepers N] [--against COMMIT]
NAME is one of ${Object.keys(BENCHMARKS).join(', ')}`

const { values, positionals } = readArguments(USAGE, {
  allowPositionals: true,
  options: {
    check: { type: 'boolean', default: false },
    json: { type: 'boolean', default: false },
    rounds: { type: 'string' },
    seconds: { type: 'string', default: '60' },
    only: { type: 'string' },
    nodes: { type: 'string' },
    keepers: { type: 'string' },
    against: { type: 'string' },
  },
})
const name = positionals[0] ?? ''
const load = BENCHMARKS[name]
const rounds = Number(values.rounds ?? ROUNDS[name] ?? 3)
const seconds = Number(values.seconds)
const nodes = values.nodes === undefined ? undefined : Number(values.nodes)
const keepers = values.keepers === undefined ? undefined : Number(values.keepers)
const isCount = (number: number): boolean => Number.isInteger(number) && number >= 1
if (!load || !isCount(rounds) || !(seconds > 0) || !isCount(nodes ?? 1) || !isCount(keepers ?? 1))
  exitWithUsage(USAGE)

// Restart on the packaged Node. Daemons and commands inherit it through PATH or process.execPath.
if (process.env[LAUNCHED] === undefined) {
  const { program, path } = packagedNode()
  const { execArgv, env } = IN_PROCESS.has(name) ? daemonLaunch() : PLAIN_LAUNCH
  const argv = [...execArgv, ...process.execArgv, ...process.argv.slice(1)]
  const options = { stdio: 'inherit', env: { ...env, PATH: path, [LAUNCHED]: '1' } } as const
  process.exit(spawnSync(program, argv, options).status ?? 1)
}

const benchmark = await load()
const { only, against } = values
const log = (line: string): void => console.error(line)
const { result, references } = await withReferences(() =>
  benchmark({
    rounds,
    seconds,
    log,
    ...(only !== undefined && { only }),
    ...(nodes !== undefined && { nodes }),
    ...(keepers !== undefined && { keepers }),
    ...(against !== undefined && { against }),
  }),
)
log(
  `Node ${process.version}, reference work ${references.workSeconds.toFixed(2)} s of CPU time, ` +
    `idle Node ${(references.idleNodeBytes / 2 ** 20).toFixed(1)} MiB, ` +
    `election timeout ${references.electionTimeoutSeconds} s`,
)
const rows = result.map(row => checked(row, references))
console.log(values.json ? JSON.stringify(rows, undefined, 2) : report(rows))
const failed = rows.filter(row => row.passed === false)
for (const row of failed) log(`over the limit: ${row.what.trim()}: ${row.target?.text}`)
process.exitCode = values.check && failed.length > 0 ? 1 : 0
