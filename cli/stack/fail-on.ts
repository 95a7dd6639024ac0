// `--fail-on` makes the marked steps of a plan fatal.
import { Option } from 'commander'
import type { DeployStackResponse, StackStep } from '../../proto/index.ts'
import { type FatalMarks, markedStepTexts } from '../../services/stack/step-marks.ts'
import { Exit, Failure } from '../failure.ts'
import { collect } from '../filters.ts'
import { choice } from '../flags/values.ts'
import { requireSupportedLeader } from '../upgrade/leader-release.ts'

export interface FailOnFlags {
  readonly failOn?: readonly string[] | undefined
}

/** A second writer harms data too, so `data-left-behind` includes that mark. */
const CHOICES = ['interruption', 'data-left-behind', 'any']

export function failOnOption(): Option {
  return new Option(
    '--fail-on <mark>',
    'change nothing and exit with code 10 if a step of the plan has this mark: interruption, data-left-behind or any (repeatable)',
  ).argParser(collect)
}

/** @throws Failure with Exit.USAGE if a value is invalid */
export function fatalMarks({ failOn = [] }: FailOnFlags): FatalMarks {
  const chosen = failOn.map(value => CHOICES[choice('--fail-on', value, CHOICES)])
  const has = (name: string): boolean => chosen.includes(name) || chosen.includes('any')
  return {
    ...(has('interruption') && { failOnInterruption: true }),
    ...(has('data-left-behind') && { failOnDataLeftBehind: true }),
  }
}

/**
 * With `--fail-on`, a dry run comes first, because a deploy builds images and copies files before
 * the leader sees it. If that dry run has a fatal step, it is returned in place of the deploy.
 */
export async function applyUnlessMarked(
  flags: FailOnFlags & { readonly dryRun?: boolean },
  apply: (dryRun: boolean) => Promise<DeployStackResponse>,
): Promise<{ readonly response: DeployStackResponse; readonly dryRun: boolean }> {
  const dryRun = flags.dryRun === true
  if (flags.failOn) {
    const preview = await apply(true)
    requireSupportedLeader(preview, '--fail-on')
    if (dryRun || markedStepTexts(preview.steps, fatalMarks(flags)).length > 0)
      return { response: preview, dryRun: true }
  }
  return { response: await apply(dryRun), dryRun }
}

/**
 * @param others fatal marks that belong to no step
 * @throws Failure with Exit.MARKED
 */
export function requireUnmarked(
  steps: readonly StackStep[],
  flags: FailOnFlags,
  others: readonly string[] = [],
): void {
  const why = [...others, ...markedStepTexts(steps, fatalMarks(flags))]
  if (why.length === 0) return
  throw new Failure('the plan has steps that --fail-on forbids; nothing was changed', {
    why,
    next: ['to accept these steps, run the command without --fail-on'],
    exit: Exit.MARKED,
  })
}
