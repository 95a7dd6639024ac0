import type { Command } from 'commander'
import { type LogEntry, type Node, type Task } from '../../proto/index.ts'
import { logDetails } from '../../services/docker/log-details.ts'
import { visible } from '../../runtime/text.ts'
import { taskName } from '../../services/model/task.ts'
import { parseDurationMs } from '../../services/resource/parse.ts'
import type { Api } from '../connection.ts'
import type { Context } from '../context.ts'
import { Exit, Failure, refusePartial, usage } from '../failure.ts'
import { read, wholeNumber } from '../flags/values.ts'
import { logMessages } from '../model/log-messages.ts'
import { NodeNames, shortId } from '../model/lookup.ts'

export interface LogFlags {
  readonly follow?: boolean
  readonly since?: string
  readonly until?: string
  readonly tail: string
  readonly timestamps?: boolean
  readonly raw?: boolean
  readonly taskIds?: boolean
  readonly trunc?: boolean
  readonly resolve?: boolean
  readonly details?: boolean
  readonly strict?: boolean
}

export function addLogOptions(command: Command): Command {
  return command
    .option('-f, --follow', 'follow new lines')
    .option('--since <time>', 'lines since a time (2026-01-02T15:04:05Z) or a duration ago (5m)')
    .option('--until <time>', 'lines until a time, or a duration ago')
    .option('-n, --tail <lines>', 'only the last lines of each task', 'all')
    .option('-t, --timestamps', 'show when each line was written')
    .option('--raw', 'print lines without task names')
    .option('--no-task-ids', 'omit task ids from the names')
    .option('--no-trunc', 'print ids in full')
    .option('--no-resolve', 'print ids instead of names')
    .option('--details', 'put the ids of node, service and task before each line')
    .option('--strict', 'exit with 8 when lines are missing')
}

/**
 * Converts a value of `--since` to Unix ms: a duration ago, Unix seconds, or RFC 3339.
 * @throws Failure (usage)
 */
export function parseTime(flag: string, text: string, nowMs: number): number {
  if (/^\d+(\.\d+)?$/.test(text)) return Math.round(Number(text) * 1000)
  if (/^\d{4}-\d{2}-\d{2}/.test(text)) {
    const at = Date.parse(text)
    if (Number.isNaN(at)) throw usage(`${flag}: "${text}" is not a time`)
    return at
  }
  return nowMs - read(flag, text, parseDurationMs)
}

/**
 * Prints the log lines of the targets, each with its task. Missing parts are reported on stderr.
 */
export async function showLogs(
  context: Context,
  targets: readonly string[],
  flags: LogFlags,
): Promise<void> {
  const nowMs = context.clock.now()
  const api = await context.connect()
  const writers = new Writers(api, flags)
  const query = {
    follow: flags.follow ?? false,
    sinceMs: flags.since === undefined ? 0 : parseTime('--since', flags.since, nowMs),
    untilMs: flags.until === undefined ? 0 : parseTime('--until', flags.until, nowMs),
    tail: flags.tail === 'all' ? -1 : wholeNumber('--tail', flags.tail),
    stdout: true,
    stderr: true,
  }
  let warnings = 0
  for await (const message of logMessages(context, api, { targets, query })) {
    if (message.warning !== '') {
      warnings++
      context.stderr.write(`Warning: ${message.warning}\n`)
    }
    for (const entry of message.entries) {
      const { prefix, serviceId } = await writers.of(entry)
      const stamp = flags.timestamps === true ? `${timeText(entry)} ` : ''
      const details = flags.details === true ? `${logDetails(entry, serviceId)} ` : ''
      const text = Buffer.from(entry.data).toString('utf8')
      const line = `${stamp}${prefix}${details}${text}\n`
      ;(entry.stderr ? context.stderr : context.stdout).copy(line)
    }
  }
  if (context.interrupt.aborted) throw new Failure('interrupted', { exit: Exit.INTERRUPTED })
  if (flags.strict === true) refusePartial(warnings)
}

/** RFC 3339 with nanoseconds, as docker prints it. */
function timeText(entry: LogEntry): string {
  const nanos = String(entry.timeSubNs).padStart(6, '0')
  return new Date(entry.timeMs).toISOString().replace('Z', `${nanos}Z`)
}

interface Writer {
  /** `web.1.x0e8lwjyy4uw@w1    | `; empty for raw lines. */
  readonly prefix: string
  readonly serviceId: string
}

/** Finds the writers of log lines. Tasks and nodes are requested when they first appear. */
class Writers {
  readonly #api: Api
  readonly #flags: LogFlags
  readonly #known = new Map<string, { readonly name: string; readonly serviceId: string }>()
  #nodes: readonly Node[] | undefined
  #widest = 0

  constructor(api: Api, flags: LogFlags) {
    this.#api = api
    this.#flags = flags
  }

  async of(entry: LogEntry): Promise<Writer> {
    const { raw, details } = this.#flags
    if (raw === true && details !== true) return { prefix: '', serviceId: '' }
    let writer = this.#known.get(entry.taskId)
    if (writer === undefined) {
      const task = await this.#task(entry.taskId)
      const name = visible(await this.#name(entry, task))
      writer = { name, serviceId: task?.serviceId ?? '' }
      this.#known.set(entry.taskId, writer)
      this.#widest = Math.max(this.#widest, writer.name.length)
    }
    const prefix = raw === true ? '' : `${writer.name.padEnd(this.#widest)}    | `
    return { prefix, serviceId: writer.serviceId }
  }

  async #task(id: string): Promise<Task | null> {
    try {
      return (await this.#api.control.getTask({ id })).task
    } catch {
      // The task was removed meanwhile. Its lines are still shown, with its id.
      return null
    }
  }

  async #name({ taskId, nodeId }: LogEntry, task: Task | null): Promise<string> {
    const isNamed = this.#flags.resolve !== false
    const id = shortId(taskId, this.#flags.trunc === false)
    // The node may have joined since the last list. During an election its id is shown.
    if (isNamed && !this.#nodes?.some(node => node.id === nodeId))
      this.#nodes =
        (await this.#api.control.listNodes({}).catch(() => undefined))?.nodes ?? this.#nodes
    const node = isNamed ? new NodeNames(this.#nodes ?? []).of(nodeId) : nodeId
    if (task === null) return `${id}@${node}`
    const serviceName = isNamed ? task.serviceName : task.serviceId || task.containerWorkloadId
    const tail = this.#flags.taskIds === false ? '' : `.${id}`
    return `${taskName({ ...task, serviceName })}${tail}@${node}`
  }
}
