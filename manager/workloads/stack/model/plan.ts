import { make } from '../../../../proto/codec.ts'
import { type RevealedStep, type StackStep, v1 } from '../../../../proto/index.ts'
import { equal } from '../../../../runtime/equal.ts'
import { type Remark, remarkId } from '../../../../services/stack/remarks.ts'

/** What a deploy does. The CLI, the console and Git links all print this object. */
export interface StackPlan {
  readonly steps: readonly StackStep[]
  readonly warnings: readonly string[]
}

export type StepSubject = Pick<StackStep, 'kind' | 'name'>

/** Describes a step twice: with placeholders for hidden values, and with the values. */
export function stepContent(
  describe: (revealsValues: boolean) => Pick<RevealedStep, 'details'> & Partial<RevealedStep>,
): Pick<StackStep, 'details' | 'fields' | 'revealed'> {
  const shown = { fields: [], ...describe(false) }
  const revealed = { fields: [], ...describe(true) }
  return equal(shown, revealed) ? shown : { ...shown, revealed }
}

/** Collects a plan. It has one step for each object, in the order in which they were added. */
export class StackPlanBuilder {
  readonly #steps = new Map<string, StackStep>()
  readonly #warnings: string[] = []
  readonly #remarks: Remark[] = []
  readonly #revealsValues: boolean

  /** @param revealsValues whether steps keep their `revealed` field */
  constructor(revealsValues = false) {
    this.#revealsValues = revealsValues
  }

  /** If the object has a step already, adds the details and marks to it, and sets the other fields. */
  add(step: StepSubject & Partial<StackStep>): void {
    const earlier = this.step(step)
    const details = [...(earlier?.details ?? []), ...(step.details ?? [])]
    const marks = [...(earlier?.marks ?? []), ...(step.marks ?? [])]
    const routineDetails = [...(earlier?.routineDetails ?? []), ...(step.routineDetails ?? [])]
    const { revealed: latest, ...merged } = { ...earlier, ...step, details, routineDetails, marks }
    const revealed = this.#revealsValues &&
      latest && {
        ...latest,
        details: [earlier, step].flatMap(each => (each?.revealed ?? each)?.details ?? []),
      }
    this.#steps.set(keyOf(step), make(v1.StackStep, { ...merged, ...(revealed && { revealed }) }))
  }

  step(subject: StepSubject): StackStep | undefined {
    return this.#steps.get(keyOf(subject))
  }

  steps(): readonly StackStep[] {
    return [...this.#steps.values()]
  }

  warn(warnings: readonly string[]): void {
    for (const warning of warnings) this.#warnings.push(warning)
  }

  /** Adds warnings that clients show in full once, and only count in the following deploys. */
  remark(texts: readonly string[]): void {
    this.warn(texts)
    for (const text of texts) this.#remarks.push({ id: remarkId(text), text })
  }

  remarks(): readonly Remark[] {
    return this.#remarks
  }

  build(): StackPlan {
    return { steps: this.steps(), warnings: this.#warnings }
  }
}

const keyOf = ({ kind, name }: StepSubject): string => `${kind} ${name}`
