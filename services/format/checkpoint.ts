// The wording of what a checkpoint covers, for the CLI, the console and Git links.
import {
  type Checkpoint,
  type CheckpointData,
  type CheckpointPlan,
  type CheckpointRestore,
  type RestoreMapping,
  type RestoreStackResponse,
  type UncoveredData,
  CheckpointPlanAction as Action,
} from '../../proto/index.ts'
import { shellQuote } from '../../runtime/text.ts'
import { namesText } from './counted.ts'
import { humanSize } from './size.ts'
import { humanDuration } from './duration.ts'
import { shortCheckpointId } from '../data/checkpoint.ts'

// The names of the enum values in numeric order, as JSON output has them.
export const CHECKPOINT_ACTIONS = ['take', 'suggest', 'skip', 'restore'] as const
export const UNCOVERED_REASONS = [
  'remote',
  'absolute-path',
  'other-stack',
  'excluded',
  'untracked-path',
  'lost-node',
  'added-later',
  'project',
] as const

export const CHECKPOINT_CAUSES = ['request', 'deploy', 'set aside', 'replacement'] as const
const STATES = ['taking', 'ready', 'failed'] as const
const PHASES = ['stopping the stack', 'restoring the data', 'putting the replaced data back']

export const DELETES_SET_ASIDE =
  'This deletes the data that a rollback or restore set aside, so that it can no longer be undone:'

const REASONS: Readonly<Record<(typeof UNCOVERED_REASONS)[number], string>> = {
  remote: 'network storage or a volume plugin',
  'absolute-path': 'an absolute path',
  'other-stack': 'shared with another stack or service',
  excluded: 'excluded by the file',
  'untracked-path': 'a path that no volume tracks',
  'lost-node': 'on a node that is down',
  'added-later': 'not in the checkpoint',
  project: "the project's own files",
}

export function uncoveredReason(reason: UncoveredData['reason']): string {
  return REASONS[UNCOVERED_REASONS[reason] ?? 'remote']
}

/** Says what a deploy does about a checkpoint. The first line is the summary. */
export function checkpointLines(plan: CheckpointPlan | null | undefined): readonly string[] {
  if (!plan || plan.action === Action.RESTORE) return []
  const { action, covered, uncovered } = plan
  const names = namesText([...new Set(covered.map(({ name }) => name))], 3)
  if (action === Action.SUGGEST)
    return [
      `No checkpoint: to be able to roll back this deploy with its data (${names}), add "x-skein: { checkpoint: true }" to the file`,
    ]
  if (action === Action.SKIP)
    return [`No checkpoint (--no-checkpoint): a rollback cannot restore the data in ${names}`]
  const omitted = `not covered: ${uncoveredText(uncovered)}`
  if (covered.length === 0) return ['No checkpoint: the stack has no local data to copy', omitted]
  return [
    `Checkpoint before the deploy: ${coveredText(covered)}`,
    'the containers that mount this data are paused briefly',
    omitted,
  ]
}

/** Whether a rollback with data can undo the deploy. */
export function takesCheckpoint(plan: CheckpointPlan | null | undefined): boolean {
  return plan?.action === Action.TAKE && plan.covered.length > 0
}

/** Returns the command that undoes a deploy with its data, if the deploy takes a checkpoint. */
export function dataRollbackCommand(
  stack: string,
  plan: CheckpointPlan | null | undefined,
): string | undefined {
  if (!plan || !takesCheckpoint(plan)) return undefined
  // A dry run has no ID yet. Unlike an ID, --with-data needs a revision that has succeeded.
  const id = shortCheckpointId(plan.checkpointId)
  return id
    ? `skein stack rollback --checkpoint ${id} ${shellQuote(stack)}`
    : `skein stack rollback --with-data ${shellQuote(stack)}`
}

/**
 * Returns the next step after the failure of a deploy that has taken a checkpoint.
 * @param takenId that checkpoint, which is advised if no release with a checkpoint has succeeded
 */
export function dataRollbackAdvice(stack: string, hasDefault: boolean, takenId: string): string {
  if (!hasDefault)
    return `to roll back to the code and the data from before this deploy, run: skein stack rollback --checkpoint ${shortCheckpointId(takenId)} ${shellQuote(stack)}`
  return `to roll back to the last working revision with its data, run: skein stack rollback --with-data ${shellQuote(stack)}`
}

export function coveredText(data: readonly CheckpointData[]): string {
  const located = [...Map.groupBy(data, ({ name }) => name)].map(
    ([name, copies]) => `${name} on ${namesText([...new Set(copies.map(each => each.nodeName))])}`,
  )
  return located.join('; ')
}

export function uncoveredText(data: readonly UncoveredData[]): string {
  return [
    ...data.map(({ name, reason }) => `${name} (${REASONS[UNCOVERED_REASONS[reason]]})`),
    'anything outside the stack, such as an external database',
  ].join('; ')
}

export function sizeText({ data }: Checkpoint): string {
  return humanSize(data.reduce((sum, { bytes }) => sum + bytes, 0))
}

export function checkpointState(checkpoint: Checkpoint): string {
  if (checkpoint.restore) return 'restoring'
  return STATES[checkpoint.state]
}

/** Says what a rollback with data is doing, and what it is waiting for. */
export function restoreProgress({ phase, problem }: CheckpointRestore): string {
  return [PHASES[phase], problem].filter(Boolean).join(': ')
}

/** The sentences with which a user confirms a rollback with data. */
export interface RestoreSummary {
  readonly restores: string
  /** Introduces `discarded`. */
  readonly discards: string
  readonly discarded: readonly string[]
  readonly notes: readonly string[]
}

function pastTime(atMs: number, nowMs: number): string {
  const time = `${new Date(atMs).toISOString().slice(0, 19).replace('T', ' ')} UTC`
  return `${time} (${humanDuration(nowMs - atMs).toLowerCase()} ago)`
}

function discardedWrites(
  { takenAtMs, covered }: CheckpointPlan,
  nowMs: number,
): Pick<RestoreSummary, 'discards' | 'discarded'> {
  return {
    discards: `It discards everything written since ${pastTime(takenAtMs, nowMs)} to:`,
    discarded: covered.map(each => `${each.name} on ${each.nodeName}`),
  }
}

/** Like restoreSummary(), for the restore of a stack's backup. */
export function backupRestoreSummary(
  name: string,
  { backup, mapping, stoppedServices, runningServices }: RestoreStackResponse,
  plan: CheckpointPlan,
  nowMs: number,
): RestoreSummary {
  const isLacking = ({ reason }: UncoveredData): boolean =>
    UNCOVERED_REASONS[reason] === 'added-later'
  const lacking = plan.uncovered.filter(isLacking).map(each => each.name)
  const stack = shellQuote(name)
  const notes = [
    ...(mapping ? mappingNotes(name, mapping) : []),
    lacking.length > 0 &&
      `Not in this backup: ${lacking.join(', ')}. That data stays as it is now, and may not match the restored data.`,
    `Not restored: ${uncoveredText(plan.uncovered.filter(each => !isLacking(each)))}.`,
    stoppedServices.length > 0 &&
      `These services stop while the data is restored: ${stoppedServices.join(', ')}.`,
    runningServices.length > 0 &&
      `These keep running, with whatever they have cached: ${runningServices.join(', ')}. To restart them too, restore between "skein stack stop ${stack}" and "skein stack start ${stack}".`,
    plan.setAsideId === ''
      ? 'The replaced data is deleted, unless the tasks fail with the restored data.'
      : 'The replaced data is set aside until you remove it.',
  ]
  const restores = `This restores the data of backup ${backup?.id.slice(0, 8)}`
  const common = { notes: notes.filter(each => each !== false) }
  if (!mapping) return { ...common, restores: `${restores}.`, ...discardedWrites(plan, nowMs) }
  const { source, origins } = mapping
  return {
    ...common,
    restores: `${restores} of ${source}, from ${pastTime(plan.takenAtMs, nowMs)}, into ${name}.`,
    discards: `It replaces this data of ${name}:`,
    discarded: plan.covered.map(
      each => `${each.name} on ${each.nodeName}, with ${origins[each.volume]} of ${source}`,
    ),
  }
}

function mappingNotes(
  name: string,
  { source, unmatched, isSealed }: RestoreMapping,
): readonly (string | false)[] {
  return [
    `${name} keeps its code and configuration, and ${source} is not changed.`,
    !isSealed &&
      `${name} is not sealed. It will run on the data of ${source}, including its database passwords and queued work, such as unsent mail.`,
    unmatched.length > 0 &&
      `No counterpart in ${name}: ${unmatched.join(', ')}. That data is not restored.`,
  ]
}

export function restoreSummary(name: string, plan: CheckpointPlan, nowMs: number): RestoreSummary {
  const { checkpointId, revision, uncovered, newerCheckpointId } = plan
  const newer = shortCheckpointId(newerCheckpointId)
  return {
    restores: `This restores ${revision ? `stack revision ${revision} with ` : ''}the data of checkpoint ${shortCheckpointId(checkpointId)}.`,
    ...discardedWrites(plan, nowMs),
    notes: [
      `Not restored: ${uncoveredText(uncovered)}.`,
      `Any running services of ${name} stop while the data is restored, and all services start afterwards.`,
      'The replaced data is set aside until you remove it, and the checkpoint is used up.',
      ...(newer
        ? [
            `Checkpoint ${newer} is newer, but was taken after a release had failed. To restore it instead, add: --checkpoint ${newer}`,
          ]
        : []),
      ...(plan.warning ? [`Warning: ${plan.warning}.`] : []),
    ],
  }
}

export function setAsideNotice(id: string): string {
  return `The replaced data is set aside as checkpoint ${shortCheckpointId(id)}, and uses disk space until you delete it.`
}
