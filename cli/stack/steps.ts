import { type ServiceEffects, StackChange, type StackStep } from '../../proto/index.ts'
import {
  effectLines,
  FAILURE_NAMES,
  heldText,
  holdsRequests,
  MARK_NAMES,
  markText,
  ORDER_NAMES,
  orderText,
  type PlanContext,
  stepSummary,
  updatedTagText,
} from '../../services/format/plan.ts'
import { isChange } from '../../services/stack/steps.ts'
import { fieldReport } from '../output/report.ts'

const SIGN: Readonly<Record<StackChange, string>> = {
  [StackChange.KEEP]: '=',
  [StackChange.ADD]: '+',
  [StackChange.CHANGE]: '~',
  [StackChange.NEW_VERSION]: '~',
  [StackChange.TAKE_OUT]: '-',
  [StackChange.LEFT_OVER]: '!',
}
const ACTIONS: Readonly<Record<StackChange, string>> = {
  [StackChange.KEEP]: 'keep',
  [StackChange.ADD]: 'create',
  [StackChange.CHANGE]: 'update',
  [StackChange.NEW_VERSION]: 'new-version',
  [StackChange.TAKE_OUT]: 'remove',
  [StackChange.LEFT_OVER]: 'orphan',
}
const ORDER = ['network', 'secret', 'config', 'volume', 'path', 'service', 'group']

/**
 * Formats the deploy steps for display, with these markers: `+` new, `~` changed, `=` unchanged,
 * `-` removed, `!` no longer declared but kept.
 */
export function stepLines(steps: readonly StackStep[], plan: PlanContext = {}): readonly string[] {
  return inOrder(steps).flatMap(step => linesOf(step, effectLines(step, plan), step.details))
}

/**
 * Like stepLines(), but lists only what changes and what a client would notice.
 * @param builtImages the names of the images whose builds have been reported already
 */
export function briefStepLines(
  steps: readonly StackStep[],
  plan: PlanContext,
  builtImages: ReadonlySet<string> = new Set(),
): readonly string[] {
  const hasChanges = steps.some(isChange)
  return inOrder(steps).flatMap(step => {
    const { effects, marks } = step
    const notes = effects
      ? [
          marks.length > 0 ? orderText(effects, plan) : '',
          heldText(effects),
          builtImages.has(effects.updatedTag) ? '' : updatedTagText(effects),
        ].filter(Boolean)
      : []
    const details = step.details.filter(detail => !step.routineDetails.includes(detail))
    const lines = linesOf(step, notes, details)
    // A group may have been inferred, and it determines how the changes are made.
    if (step.kind === 'group' && hasChanges) return lines
    const isUntouched = step.change === StackChange.KEEP && !step.replacesTasks && !effects
    return isUntouched && lines.length === 1 ? [] : lines
  })
}

function linesOf(
  step: StackStep,
  effects: readonly string[],
  details: readonly string[],
): readonly string[] {
  const text = stepSummary(step)
  const head = `  ${SIGN[step.change]} ${step.kind.padEnd(8)} ${step.name}`
  return [
    text === '' ? head : `${head}   ${text}`,
    ...effects.map(line => `               ${line}`),
    ...(step.blocked ? [`             ! cannot start: ${step.blocked}`] : []),
    ...step.marks.map(mark => `             ! ${markText(mark)}`),
    ...details.map(detail => `               ${detail}`),
  ]
}

/** Converts the deploy steps for `--format json`. See docs/reference/json-output.md. */
export function stepReports(steps: readonly StackStep[]): readonly object[] {
  return inOrder(steps).map(step => ({
    Kind: step.kind,
    Name: step.name,
    Action: ACTIONS[step.change],
    VersionName: step.versionName,
    Location: step.location,
    ReplacesTasks: step.replacesTasks,
    Fields: step.fields.map(({ path, before, after }) =>
      fieldReport({ path, before: JSON.parse(before), after: JSON.parse(after) }),
    ),
    Details: step.details,
    Effects: step.effects && effectsReport(step.effects),
    ...(step.blocked && { Blocked: step.blocked }),
    Marks: step.marks.map(({ kind, text }) => ({ Kind: MARK_NAMES[kind], Text: text })),
  }))
}

function inOrder(steps: readonly StackStep[]): readonly StackStep[] {
  return steps.toSorted((a, b) => ORDER.indexOf(a.kind) - ORDER.indexOf(b.kind))
}

function effectsReport(effects: ServiceEffects): object {
  return {
    Order: ORDER_NAMES[effects.order],
    Interrupts: effects.interrupts,
    HoldsRequests: holdsRequests(effects),
    OnFailure: FAILURE_NAMES[effects.onFailure],
    Data: effects.data.map(({ kind, name, nodes }) => ({ Kind: kind, Name: name, Nodes: nodes })),
    UpdatedTag: effects.updatedTag,
  }
}
