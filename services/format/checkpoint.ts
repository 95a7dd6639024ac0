// The wording of what a checkpoint covers, for the CLI, the console and Git links.
import {
  type Checkpoint,
  type CheckpointData,
  type CheckpointPlan,
  type UncoveredData,
  v1,
} from '../../proto/index.ts'
import { groupBy } from '../../runtime/collections.ts'
import { shellQuote } from '../../runtime/text.ts'
import { namesText } from './counted.ts'
import { humanSize } from './size.ts'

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
] as const

const REASONS: Readonly<Record<(typeof UNCOVERED_REASONS)[number], string>> = {
  remote: 'network storage or a volume plugin',
  'absolute-path': 'an absolute path',
  'other-stack': 'shared with another stack or service',
  excluded: 'excluded by the file',
  'untracked-path': 'a path that no volume tracks',
  'lost-node': 'on a node that is down',
  'added-later': 'not in the checkpoint',
}

export function uncoveredReason(reason: UncoveredData['reason']): string {
  return REASONS[UNCOVERED_REASONS[reason] ?? 'remote']
}

const { Action } = v1.CheckpointPlan

/** Says what a deploy does about a checkpoint. The first line is the summary. */
export function checkpointLines(plan: CheckpointPlan | null | undefined): readonly string[] {
  if (!plan || plan.action === Action.RESTORE) return []
  const { action, covered, uncovered, automaticServices } = plan
  const names = namesText([...new Set(covered.map(({ name }) => name))], 3)
  if (action === Action.SUGGEST)
    return [
      `No checkpoint: to be able to undo this release with its data (${names}), add "x-skein: { checkpoint: true }" to the file`,
    ]
  if (action === Action.SKIP)
    return [
      `No checkpoint (--no-checkpoint): a rollback cannot undo what this release does to ${names}`,
    ]
  const omitted = `not covered: ${uncoveredText(uncovered)}`
  if (covered.length === 0) return ['No checkpoint: the stack has no local data to copy', omitted]
  return [
    `Checkpoint before the deploy: ${coveredText(covered)}`,
    'the containers that mount this data are paused briefly',
    omitted,
    ...automaticServices.map(
      name => `if ${name} fails before it is ready, it is undone automatically, with its data`,
    ),
  ]
}

/** Whether a rollback with data can undo the deploy. */
export function takesCheckpoint(plan: CheckpointPlan | null | undefined): boolean {
  return plan?.action === Action.TAKE && plan.covered.length > 0
}

/** Returns the next step after the failure of a deploy that has taken a checkpoint. */
export function dataRollbackAdvice(stack: string): string {
  return `to restore the last working version with its data, run: skein stack rollback --with-data ${shellQuote(stack)}`
}

export function coveredText(data: readonly CheckpointData[]): string {
  const located = [...groupBy(data, ({ name }) => name)].map(
    ([name, copies]) => `${name} on ${namesText([...new Set(copies.map(each => each.nodeName))])}`,
  )
  return located.join('; ')
}

export function uncoveredText(data: readonly UncoveredData[]): string {
  return [
    ...data.map(({ name, reason }) => `${name} (${REASONS[UNCOVERED_REASONS[reason]]})`),
    'databases and other state outside the stack',
  ].join('; ')
}

export function sizeText({ data }: Checkpoint): string {
  return humanSize(data.reduce((sum, { bytes }) => sum + bytes, 0))
}
