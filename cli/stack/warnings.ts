import type { DeployStackResponse } from '../../proto/index.ts'
import { planWarnings, standingCountText } from '../../services/format/plan.ts'
import type { CommandContext } from '../context.ts'
import { markedStepTexts } from '../../services/stack/step-marks.ts'

/**
 * Prints compose file warnings. A warning that applies to several services is printed once, with a
 * count.
 */
export function printWarnings(context: CommandContext, warnings: readonly string[]): void {
  const groups = Map.groupBy(warnings, warning =>
    warning.replace(/^\S+:\d+:\d+: (?:\S*?([^.\s[\]]+)(?:\[\d+\])*: )?/, '$1: '),
  )
  for (const [first = '', ...others] of groups.values()) {
    const more = others.length === 0 ? '' : ` (and ${others.length} more like this)`
    context.stderr.write(`Warning: ${first}${more}\n`)
  }
}

/** Prints the warnings that a deploy causes, and counts those that the last deploy had too. */
export function printPlanWarnings(
  context: CommandContext,
  response: DeployStackResponse,
  { allWarnings }: { readonly allWarnings?: boolean },
): void {
  const { caused, standing } = planWarnings(response)
  if (allWarnings) {
    for (const text of [...caused, ...standing]) context.stderr.write(`Warning: ${text}\n`)
    return
  }
  printWarnings(context, caused)
  if (standing.length > 0)
    context.stderr.write(
      `Not shown: ${standingCountText(standing.length)}; to list them, deploy with --dry-run --all-warnings\n`,
    )
}

/** Repeats the data that a deploy has left behind, because its plan may have scrolled away. */
export function printDataLeftBehind(
  { stderr }: CommandContext,
  stack: string,
  { steps, revision = 0 }: DeployStackResponse,
): void {
  const texts = markedStepTexts(steps, { failOnDataLeftBehind: true })
  for (const text of texts) stderr.write(`Warning: ${text}\n`)
  if (texts.length > 0 && revision > 1)
    stderr.write(
      `If that was not intended, correct the file and deploy again, or run: skein stack rollback ${stack}\n`,
    )
}
