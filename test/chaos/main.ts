// `npm run chaos`: runs one scenario on real hosts, and exits with 1 if it fails.
import { exitWithUsage, readArguments } from '../support/script-arguments.ts'
import { runFailover } from './failover.ts'
import { runIdle } from './idle.ts'
import { PRODUCTION_FLAGS, planOf } from './production/command.ts'
import { describeProduction } from './production/report.ts'
import { runProduction } from './production/run.ts'
import { describe, runChaos } from './run.ts'
import { runSchedule } from './schedule.ts'
import { runVolumeFence } from './volume-fence.ts'
import { runVolumeOrders } from './volume-orders.ts'
import { runVolumes } from './volumes.ts'

const USAGE = `usage: npm run chaos -- [--scenario NAME] [--seed S] [--seconds N] [--lab NAME]
  managers       (default) kills, pauses and partitions managers, fills a disk and shifts clocks
  production     checks the five promises while two teams use a cluster and faults occur
                 [--steps N] [--only KIND,...] [--replay FILE] [--keep]
  idle           leaves connections to a service idle, by default for 35 minutes
  schedule       runs a job every five seconds while leaders are killed
  volumes        measures the downtime of PostgreSQL under pgbench load while its volume moves
  volume-fence   isolates a node whose task holds an exclusive volume
  volume-orders  uses volumes with docker, Compose and skein in random order
  failover       measures the failover of PostgreSQL under pgbench load [--rounds R]`

const FLAGS = {
  scenario: { type: 'string', default: 'managers' },
  seconds: { type: 'string' },
  rounds: { type: 'string', default: '10' },
  seed: { type: 'string', default: String(1 + Math.floor(Math.random() * 1_000_000)) },
  lab: { type: 'string', default: 'chaos' },
  ...PRODUCTION_FLAGS,
} as const

function orReject<T>(parse: () => T): T {
  try {
    return parse()
  } catch (error) {
    return exitWithUsage(USAGE, (error as Error).message)
  }
}

function integer(flag: string, text: string, minimum: number): number {
  const value = Number(text)
  if (Number.isSafeInteger(value) && value >= minimum) return value
  return exitWithUsage(USAGE, `--${flag} must be an integer of at least ${minimum}`)
}

function finish(text: string, failures: readonly string[]): never {
  console.log(text)
  process.exit(failures.length > 0 ? 1 : 0)
}

const { values } = readArguments(USAGE, { options: FLAGS })
const seed = integer('seed', values.seed, 0)
const log = (line: string): void => console.error(line)
const common = { seed, lab: values.lab, log }
const lasting = (seconds: string) => ({
  ...common,
  seconds: integer('seconds', values.seconds ?? seconds, 10),
})
const summarize = (summary: string, failures: readonly string[]): never =>
  finish([summary, ...failures].join('\n'), failures)

const SCENARIOS: Readonly<Record<string, () => Promise<void>>> = {
  async managers() {
    const report = await runChaos(lasting('600'))
    finish(describe(report), report.failures)
  },
  async production() {
    const plan = orReject(() => planOf(seed, values))
    const report = await runProduction(plan, { ...values, log })
    finish(describeProduction(report), report.failures)
  },
  async idle() {
    const failures = await runIdle(lasting('2100'))
    finish(failures.join('\n') || 'no connection was lost', failures)
  },
  async schedule() {
    const { failures, ...counts } = await runSchedule(lasting('600'))
    summarize(JSON.stringify(counts), failures)
  },
  async volumes() {
    const { text, failures } = await runVolumes(lasting('240'))
    summarize(text, failures)
  },
  async 'volume-fence'() {
    const { rounds, failures } = await runVolumeFence(lasting('240'))
    summarize(`${rounds} rounds`, failures)
  },
  async 'volume-orders'() {
    const { rounds, failures } = await runVolumeOrders(lasting('1200'))
    summarize(`${rounds} rounds`, failures)
  },
  async failover() {
    const rounds = integer('rounds', values.rounds, 1)
    const { text, failures } = await runFailover({ ...common, rounds })
    summarize(text, failures)
  },
}

const scenario =
  SCENARIOS[values.scenario] ?? exitWithUsage(USAGE, `unknown scenario "${values.scenario}"`)
log(values.replay === undefined ? `seed ${seed}` : `replaying ${values.replay}`)
// The lab's hosts outlive this process.
process.once('SIGINT', () => {
  log(`interrupted; remove the lab with: npm run lab -- down --name ${values.lab}`)
  process.exit(130)
})
await scenario()
