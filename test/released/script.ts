// Runs a script of a release with the real CLI, on a simulated cluster of the nodes n1 to n3.
// @see docs/contributing/release.md#write-the-scripts
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { parse } from 'yaml'
import { make } from '../../proto/codec.ts'
import { MountType, type Task, TaskState, v1 } from '../../proto/index.ts'
import { shellWords } from '../../services/format/shell-words.ts'
import { observedState } from '../../services/task/task.ts'
import { aCluster, type SimulatedCluster } from '../histories/cluster.ts'
import { SECOND } from '../manager/world.ts'

export interface ScriptStep {
  /** Files to write, by name in the project directory, which is named `app`. */
  readonly write?: Readonly<Record<string, string>>
  /** A directory with data to create on each of these nodes. */
  readonly directories?: Readonly<Record<string, string>>
  /** The ID of a node that loses power. */
  readonly powerOff?: string
  readonly powerOn?: string
  /** A value that the application stores in each of these volumes. */
  readonly store?: Readonly<Record<string, string>>
  /** The command's arguments. Those that start with `./` are in the project directory. */
  readonly skein?: string
  /** Seconds that pass after the command. */
  readonly wait?: number
  /** The command's exit code. Defaults to 0. */
  readonly exit?: number
  /** Regular expressions that the output matches. */
  readonly prints?: string | readonly string[]
  /** Fields that the output has. */
  readonly json?: object
  /** The images of each service's running tasks. */
  readonly runs?: Readonly<Record<string, readonly string[]>>
  /** The nodes of each service's running tasks. */
  readonly runsOn?: Readonly<Record<string, readonly string[]>>
  /** The nodes that have data in each volume or host path. */
  readonly data?: Readonly<Record<string, readonly string[]>>
  /** The value in each of these volumes. */
  readonly holds?: Readonly<Record<string, string>>
  /** All services that have a running task which did not run before this step. */
  readonly restarts?: readonly string[]
}

const ACTION_KEYS = ['write', 'directories', 'powerOff', 'powerOn', 'store', 'skein', 'wait']
const CHECK_KEYS = ['exit', 'prints', 'json', 'runs', 'runsOn', 'data', 'holds', 'restarts']
const KEYS = [...ACTION_KEYS, ...CHECK_KEYS]
/** Long enough for the managers to consider a node down, and to hear from one that returns. */
const POWER_MS = 40 * SECOND

/** Returns the scripts of a file by their titles. */
export function readScripts(path: string): Readonly<Record<string, readonly ScriptStep[]>> {
  const scripts: Record<string, ScriptStep[]> = parse(readFileSync(path, 'utf8'))
  for (const step of Object.values(scripts).flat())
    for (const key of Object.keys(step))
      if (!KEYS.includes(key)) throw new Error(`${path}: unknown key ${key}`)
  return scripts
}

export async function runScript(
  t: Test,
  steps: readonly ScriptStep[],
  setUp: (cluster: SimulatedCluster) => void = () => undefined,
): Promise<void> {
  const cluster = await aCluster(t)
  setUp(cluster)
  for (const [index, step] of steps.entries()) {
    const title = `step ${index + 1}${step.skein ? ` (skein ${step.skein})` : ''}`
    const before = new Set(runningTasks(cluster).map(({ id }) => id))
    await prepare(cluster, step)
    if (step.skein) await runCommand(t, cluster, step, title)
    if (step.wait) await cluster.run(step.wait * SECOND)
    checkState(t, cluster, step, title)
    if (step.restarts) {
      const started = runningTasks(cluster).filter(({ id }) => !before.has(id))
      const services = [...new Set(started.map(({ serviceName }) => serviceName))]
      t.strictSame(services.toSorted(), step.restarts, `${title}: the services with new tasks`)
    }
    if (!t.passing()) return
  }
}

async function prepare(cluster: SimulatedCluster, step: ScriptStep): Promise<void> {
  const { write, directories = {}, store = {}, powerOff, powerOn } = step
  if (write) cluster.write(write)
  for (const { id, disk } of cluster.nodes) {
    const source = directories[id]
    if (source) disk.mount(make(v1.Mount, { type: MountType.BIND, source }))
    for (const [volume, value] of Object.entries(store))
      if (disk.hasData(volume)) disk.contents.set(volume, value)
  }
  if (powerOff) {
    cluster.agent(powerOff).silent = true
    cluster.agent(powerOff).cut()
  }
  if (powerOn) {
    cluster.agent(powerOn).silent = false
    cluster.connect(powerOn)
  }
  if (powerOff || powerOn) await cluster.run(POWER_MS)
}

async function runCommand(
  t: Test,
  cluster: SimulatedCluster,
  { skein = '', exit: expected = 0, prints = [], json }: ScriptStep,
  title: string,
): Promise<void> {
  const words = shellWords(skein).map(word =>
    word.startsWith('./') ? join(cluster.project, word) : word,
  )
  const { exit, output } = await cluster.skein(...words)
  if (!t.equal(exit, expected, `${title}: exit code`, { output })) return
  for (const pattern of [prints].flat()) t.match(output, new RegExp(pattern, 'm'), title)
  // Notes on standard error may precede the document.
  if (json) t.hasStrict(JSON.parse(output.slice(output.search(/^[[{]/m))), json, title, { output })
}

function runningTasks(cluster: SimulatedCluster): readonly Task[] {
  return cluster.store
    .view(tx => tx.list('task'))
    .filter(task => observedState(task) === TaskState.RUNNING && !cluster.agent(task.nodeId).silent)
}

function checkState(t: Test, cluster: SimulatedCluster, step: ScriptStep, title: string): void {
  const tasksOf = (service: string) =>
    runningTasks(cluster).filter(({ serviceName }) => serviceName === service)
  for (const [service, expected] of Object.entries(step.runs ?? {})) {
    const images = tasksOf(service).map(({ spec }) => spec?.container?.image.split('@')[0] ?? '')
    t.strictSame(images.toSorted(), expected, `${title}: the images of ${service}`)
  }
  for (const [service, expected] of Object.entries(step.runsOn ?? {})) {
    const nodeIds = tasksOf(service).map(({ nodeId }) => nodeId)
    t.strictSame(nodeIds.toSorted(), expected, `${title}: the nodes of ${service}`)
  }
  for (const [source, expected] of Object.entries(step.data ?? {})) {
    const nodeIds = cluster.nodes
      .filter(({ disk }) => disk.hasData(source) || disk.state(source) === 'directory')
      .map(({ id }) => id)
    t.strictSame(nodeIds, expected, `${title}: the data in ${source}`)
  }
  for (const [volume, expected] of Object.entries(step.holds ?? {})) {
    const values = cluster.nodes.flatMap(({ disk }) => disk.contents.get(volume) ?? [])
    t.strictSame(values, [expected], `${title}: the value in ${volume}`)
  }
}
