// A marked step of a plan interrupts a service or leaves data behind.
import { make } from '../../proto/codec.ts'
import { type DeployStackRequest, type StackStep, type StepMark, v1 } from '../../proto/index.ts'

/** The kinds of marks that make a deploy fail. */
export type FatalMarks = Pick<DeployStackRequest, 'failOnInterruption' | 'failOnDataLeftBehind'>

const { INTERRUPTION, DATA_LEFT_BEHIND, SECOND_WRITER } = v1.StepMark.Kind

/** The names of the kinds in `--fail-on` and in JSON output. */
export const MARK_NAMES: Readonly<Record<StepMark['kind'], string>> = {
  [INTERRUPTION]: 'interruption',
  [DATA_LEFT_BEHIND]: 'data-left-behind',
  [SECOND_WRITER]: 'second-writer',
}

export function interruption(text: string): StepMark {
  return make(v1.StepMark, { kind: INTERRUPTION, text })
}

export function dataLeftBehind(text: string): StepMark {
  return make(v1.StepMark, { kind: DATA_LEFT_BEHIND, text })
}

export function markText({ kind, text }: StepMark): string {
  return `${MARK_NAMES[kind].replaceAll('-', ' ')}: ${text}`
}

/** Returns one line for each fatal mark. */
export function markedStepTexts(
  steps: readonly StackStep[],
  { failOnInterruption, failOnDataLeftBehind }: FatalMarks,
): readonly string[] {
  return steps.flatMap(step =>
    step.marks
      .filter(({ kind }) => (kind === INTERRUPTION ? failOnInterruption : failOnDataLeftBehind))
      .map(mark => `${step.kind} ${step.name}: ${markText(mark)}`),
  )
}
