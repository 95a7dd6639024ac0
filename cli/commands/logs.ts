import type { Command } from 'commander'
import { type LogEntry, type Node, type Task } from '../../proto/index.ts'
import { logDetails } from '../../services/docker/log-details.ts'
import { sanitizeLine } from '../../runtime/text.ts'
import { taskName } from '../../services/task/task.ts'
import type { Api } from '../connection.ts'
import type { CommandContext } from '../context.ts'
import { Exit, Failure, requireCompleteOutput } from '../failure.ts'
import { parseTime, wholeNumber } from '../flags/values.ts'
import { logMessages } from '../model/log-messages.ts'
import { NodeNameLookup, shortId } from '../model/lookup.ts'

export interface LogFlags {
  readonly follow?: boolean
  readonly since?: string
  readonly until?: string
  readonly tail: string
  readonly grep?: string
  readonly stack?: string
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
    .option('-f, --follow', 'follow log output')
    .option(
      '--since <time>',
      'show logs since a timestamp (e.g. 2026-01-02T15:04:05Z) or a relative time (e.g. 5m)',
    )
    .option('--until <time>', 'show logs until a timestamp or a relative time')
    .option('-n, --tail <lines>', "number of lines to show from the end of each task's log", 'all')
    .option('--grep <text>', 'show only lines that contain this text, ignoring case')
    .option('-t, --timestamps', 'show timestamps')
    .option('--raw', 'do not prefix lines with task names')
    .option('--no-task-ids', 'do not include task IDs in the output')
    .option('--no-trunc', 'do not truncate IDs')
    .option('--no-resolve', 'do not map IDs to names')
    .option('--details', 'prefix each line with the node, service and task IDs')
    .option('--strict', 'exit with code 8 if some logs could not be retrieved')
}

/**
 * Prints the logs of the given services and tasks, prefixing each line with its task. Logs that
 * cannot be retrieved are reported on stderr.
 */
export async function showLogs(
  context: CommandContext,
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
    grep: flags.grep?.replace(/[\r\n]+$/, '') ?? '',
    stdout: true,
    stderr: true,
  }
  let warnings = 0
  const stacks = flags.stack === undefined ? [] : [flags.stack]
  for await (const message of logMessages(context, api, {
    targets,
    stacks,
    query,
    history: true,
  })) {
    if (message.notice !== '') context.stderr.write(`Warning: ${message.notice}\n`)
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
  if (flags.strict === true) requireCompleteOutput(warnings)
}

/** Formats the entry's timestamp as RFC 3339 with nanoseconds, like Docker. */
function timeText(entry: LogEntry): string {
  const nanos = String(entry.timeSubNs).padStart(6, '0')
  return new Date(entry.timeMs).toISOString().replace('Z', `${nanos}Z`)
}

interface Writer {
  /** The line prefix, such as `web.1.x0e8lwjyy4uw@w1    | `. Empty with --raw. */
  readonly prefix: string
  readonly serviceId: string
}

/**
 * Resolves the task and node that produced each log line. Each task and node is fetched when it
 * first appears, then cached.
 */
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
      const task = entry.taskName === '' ? await this.#task(entry.taskId) : null
      const name = sanitizeLine(await this.#name(entry, task))
      writer = { name, serviceId: task?.serviceId ?? entry.serviceId }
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
      // The task has since been removed. Its lines are still printed, labelled with the task ID.
      return null
    }
  }

  async #name(entry: LogEntry, task: Task | null): Promise<string> {
    const { taskId, nodeId, taskName: archived } = entry
    const isNamed = this.#flags.resolve !== false
    const id = shortId(taskId, this.#flags.trunc === false)
    // The node may have joined after the node list was fetched. If the refresh fails, e.g. during
    // an election, the node ID is shown instead.
    if (isNamed && !this.#nodes?.some(node => node.id === nodeId))
      this.#nodes =
        (await this.#api.control.listNodes({}).catch(() => undefined))?.nodes ?? this.#nodes
    const node = isNamed ? new NodeNameLookup(this.#nodes ?? []).of(nodeId) : nodeId
    const tail = this.#flags.taskIds === false ? '' : `.${id}`
    if (task === null && archived === '') return `${id}@${node}`
    if (task === null) {
      const slot = archived.slice(archived.lastIndexOf('.'))
      return `${isNamed ? archived : entry.serviceId + slot}${tail}@${node}`
    }
    const serviceName = isNamed ? task.serviceName : task.serviceId || task.containerWorkloadId
    return `${taskName({ ...task, serviceName })}${tail}@${node}`
  }
}
