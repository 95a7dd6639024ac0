// The command-line interface for the soak test. See docs/contributing/soak.md.
import { mkdirSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { testedEngines } from '../lab/engine-build.ts'
import { Lab } from '../lab/lab.ts'
import { exitWithUsage, readArguments } from '../support/script-arguments.ts'
import { describeReport, failedChecks, keepLogs } from './report.ts'
import { DEFAULT_LIMIT, runSoak } from './run.ts'

const USAGE = `usage: npm run soak -- [--minutes N] [--limit N] [--snapshots] [--out DIR] [--name LAB]
  --minutes N   length, a third of it idle; from 60 on all counts are required (default: 60)
  --limit N     lower the daemons' limits on calls to N, at least 128 (default: ${DEFAULT_LIMIT})
  --snapshots   write a heap snapshot of each daemon at the end
  --out DIR     directory for snapshots, and for logs after a failure
  --name LAB    name of the lab (default: soak)`

const { values } = readArguments(USAGE, {
  options: {
    minutes: { type: 'string', default: '60' },
    limit: { type: 'string', default: String(DEFAULT_LIMIT) },
    snapshots: { type: 'boolean', default: false },
    out: { type: 'string' },
    name: { type: 'string', default: 'soak' },
  },
})
const { snapshots, name, out } = values
const [minutes, limit] = [Number(values.minutes), Number(values.limit)]
if (!(Number.isFinite(minutes) && minutes > 0 && Number.isSafeInteger(limit) && limit >= 128))
  exitWithUsage(USAGE)

const outDir = resolve(out ?? join(tmpdir(), `skein-${name}-${Date.now()}`))
if (snapshots) mkdirSync(outDir, { recursive: true })
const log = (line: string): void => console.log(line)

await (await Lab.attach(name).catch(() => undefined))?.down()
const lab = await Lab.up({ hosts: 3, name, engine: testedEngines(), log })

async function finish(code: number): Promise<never> {
  if (code !== 0) keepLogs(lab, outDir)
  if (code !== 0 || snapshots) log(`logs and snapshots: ${outDir}`)
  await lab.down()
  return process.exit(code)
}

const interrupted = new Promise<number>(stop => {
  process.on('SIGINT', () => stop(130)).on('SIGTERM', () => stop(143))
})
const soaked = runSoak(lab, {
  minutes,
  limit,
  log,
  snapshotDir: snapshots ? outDir : undefined,
}).then(
  report => {
    log(describeReport(report))
    return failedChecks(report).length === 0 ? 0 : 1
  },
  (error: unknown) => {
    console.error('FAILED: the soak could not continue:', error)
    return 1
  },
)
await finish(await Promise.race([soaked, interrupted]))
