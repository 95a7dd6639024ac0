// A marked step of a plan interrupts a service or leaves data behind.
import { make } from '../../proto/codec.ts'
import { type DeployStackRequest, type StackStep, type StepMark, v1 } from '../../proto/index.ts'
import { markText } from '../format/plan.ts'

/** The kinds of marks that make a deploy fail. */
export type FatalMarks = Pick<DeployStackRequest, 'failOnInterruption' | 'failOnDataLeftBehind'>

const { INTERRUPTION, DATA_LEFT_BEHIND } = v1.StepMark.Kind

export function interruption(text: string): StepMark {
  return make(v1.StepMark, { kind: INTERRUPTION, text })
}

export function dataLeftBehind(text: string): StepMark {
  return make(v1.StepMark, { kind: DATA_LEFT_BEHIND, text })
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
