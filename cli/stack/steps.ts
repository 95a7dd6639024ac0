import {
  type CheckpointPlan,
  type ServiceEffects,
  StackChange,
  type StackStep,
  v1,
} from '../../proto/index.ts'
import { takesCheckpoint } from '../../services/format/checkpoint.ts'
import {
  effectLines,
  FAILURE_NAMES,
  MARK_NAMES,
  markText,
  ORDER_NAMES,
  stepSummary,
} from '../../services/format/plan.ts'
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
export function stepLines(
  steps: readonly StackStep[],
  checkpoint?: CheckpointPlan | null,
): readonly string[] {
  const restoresData = checkpoint?.action === v1.CheckpointPlan.Action.RESTORE
  return inOrder(steps).flatMap(step => {
    const text = stepSummary(step)
    const head = `  ${SIGN[step.change]} ${step.kind.padEnd(8)} ${step.name}`
    return [
      text === '' ? head : `${head}   ${text}`,
      ...effectLines(step, takesCheckpoint(checkpoint), restoresData).map(
        line => `               ${line}`,
      ),
      ...(step.blocked ? [`             ! cannot start: ${step.blocked}`] : []),
      ...step.marks.map(mark => `             ! ${markText(mark)}`),
      ...step.details.map(detail => `               ${detail}`),
    ]
  })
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
    OnFailure: FAILURE_NAMES[effects.onFailure],
    Data: effects.data.map(({ kind, name, nodes }) => ({ Kind: kind, Name: name, Nodes: nodes })),
    UpdatedTag: effects.updatedTag,
  }
}
