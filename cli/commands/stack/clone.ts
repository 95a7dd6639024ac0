import { Command } from 'commander'
import { make } from '../../../proto/codec.ts'
import {
  type CheckpointData,
  type CloneStackRequest,
  type CloneStackResponse,
  v1,
} from '../../../proto/index.ts'
import { UNCOVERED_REASONS } from '../../../services/format/checkpoint.ts'
import { cloneLines } from '../../../services/format/clone.ts'
import { printWarnings } from '../../backup/settings.ts'
import { addSourceOptions, sourceOf, type StackSourceFlags } from '../../backup/stack-source.ts'
import type { CommandContext } from '../../context.ts'
import { usage } from '../../failure.ts'
import { renderObject } from '../../output/object.ts'
import {
  formatOption,
  type ReportFlags,
  requirePlanForFormat,
  timeReport,
} from '../../output/report.ts'
import { linesText } from '../../output/table.ts'
import { addWaitOptions } from '../../spec/options.ts'
import { followClone } from '../../stack/clone.ts'
import { releaseContext } from '../../stack/show-deploy.ts'
import { restoreTime } from '../../volume/backup-at.ts'
import type { WaitFlags } from '../wait.ts'

interface CloneFlags extends ReportFlags, StackSourceFlags, WaitFlags {
  readonly at?: string
  readonly snapshot?: string
  readonly without?: readonly string[]
  readonly withExcluded?: boolean
  readonly force?: boolean
  readonly dryRun?: boolean
  readonly verbose?: boolean
}

/** `stack clone shop trial` starts the revision that shop runs on a copy of its data. */
export function command(context: CommandContext): Command {
  const clone = new Command('clone')
    .description(
      'Start a copy of a stack with its data, sealed so that it reaches nothing outside itself',
    )
    .argument('<source>', 'stack to copy')
    .argument('<name>', 'name of the copy')
    .option(
      '--without <service>',
      'leave this service out (repeatable)',
      (service: string, earlier?: readonly string[]) => [...(earlier ?? []), service],
    )
    .option('--with-excluded', 'also copy the data that the file excludes from checkpoints')
    .option(
      '--at <time>',
      'use the last backup up to a timestamp (e.g. 2026-01-02T15:04:05Z) or a relative time (e.g. 24h), and the revision that ran then',
    )
    .option('--snapshot <id>', 'like --at, but with the ID of the backup')
  addSourceOptions(clone)
    .option('--force', 'make the copy even if the nodes seem to lack the memory for it')
    .option('--dry-run', 'check and show what would be copied, without changing anything')
    .option('--verbose', "show each task's progress")
    .addOption(formatOption('--dry-run'))
  return addWaitOptions(clone, 'no limit for the data, then 10m when not run in a terminal').action(
    (source: string, name: string, flags: CloneFlags) =>
      cloneStack(releaseContext(context, flags), requestOf(context, source, name, flags), flags),
  )
}

function requestOf(
  { clock }: CommandContext,
  source: string,
  name: string,
  flags: CloneFlags,
): CloneStackRequest {
  const { at, snapshot = '', without = [], withExcluded = false, force = false } = flags
  requirePlanForFormat(flags)
  if (at !== undefined && snapshot !== '') throw usage('use only one of --at and --snapshot')
  if (withExcluded && (at !== undefined || snapshot !== ''))
    throw usage('--with-excluded does not apply to a backup')
  const atMs = at === undefined ? 0 : Math.max(1, restoreTime(at, clock.now()))
  const options = { without, withExcluded, force, atMs, snapshot }
  return make(v1.CloneStackRequest, { ...sourceOf(name, flags), source, ...options })
}

async function cloneStack(
  context: CommandContext,
  request: CloneStackRequest,
  flags: CloneFlags,
): Promise<void> {
  const api = await context.connect()
  const plan = await api.control.cloneStack({ ...request, dryRun: true })
  printWarnings(context, plan.warnings)
  if (flags.format !== undefined)
    return context.stdout.write(renderObject(planReport(request, plan), flags.format))
  const [summary, ...details] = cloneLines(request, plan, context.clock.now())
  const title = `${flags.dryRun ? 'Plan: ' : ''}${summary}`
  context.stdout.write(linesText([title, ...details.map(line => `  ${line}`)]))
  if (flags.dryRun) return
  // A newer backup may have been made since the plan was shown.
  const confirmed = { ...request, snapshot: plan.backup?.id ?? '', planToken: plan.planToken }
  const { id } = await api.control.cloneStack(confirmed)
  if (!flags.detach) return followClone(context, api, { name: request.name, id }, flags)
  context.stdout.write(`${request.name} is being copied. To follow it, run: skein stack ls\n`)
}

/** See docs/reference/json-output.md. */
function planReport({ name, source }: CloneStackRequest, plan: CloneStackResponse): object {
  const { backup } = plan
  const located = (data: readonly CheckpointData[]): readonly object[] =>
    data.map(each => ({ Name: each.name, Node: each.nodeName }))
  return {
    Stack: name,
    Source: source,
    Revision: plan.revision,
    Backup: backup && { ID: backup.id, CreatedAt: timeReport(backup.atMs) },
    Services: plan.services,
    Without: plan.without,
    Copied: located(plan.copied),
    Restored: located(plan.restored),
    Empty: plan.empty.map(each => ({ Name: each.name, Reason: UNCOVERED_REASONS[each.reason] })),
    PausesSource: plan.pausesSource,
  }
}
