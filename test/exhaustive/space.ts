// Lists the cases: each shape, cause and fault, alone and with one further event at each step.
import { CAUSES } from './causes.ts'
import { type CaseResult, runCase } from './run.ts'
import { SHAPES } from './shapes.ts'

export { runCase }

/** Covers the replacement of one slot. Later steps repeat it for other slots or attempts. */
export const DEFAULT_STEPS = 5

/** The names of the cases that have no further event. */
export function baseCases(): readonly string[] {
  return Object.entries(SHAPES).flatMap(([shapeName, shape]) =>
    Object.entries(CAUSES)
      .filter(([, cause]) => cause.appliesTo?.(shape) ?? true)
      .filter(([name]) => (shape.onlyCause ?? name) === name)
      .flatMap(([name, { faults = ['sound'] }]) =>
        faults.map(fault => `${shapeName}/${name}/${fault}`),
      ),
  )
}

/** The names of the cases that interrupt a run at one of its first steps. */
export function interruptionsOf(
  { name, steps }: CaseResult,
  count = DEFAULT_STEPS,
): readonly string[] {
  return steps
    .slice(0, count)
    .flatMap((events, index) => events.map(event => `${name}/${event}@${index + 1}`))
}

export async function* explore(
  bases: readonly string[],
  steps = DEFAULT_STEPS,
  events = /./,
): AsyncGenerator<CaseResult> {
  for (const base of bases) {
    const result = await runCase(base)
    yield result
    for (const name of interruptionsOf(result, steps))
      if (events.test(name.slice(base.length + 1))) yield await runCase(name)
  }
}

export function violationLines({ name, violations }: CaseResult): readonly string[] {
  return [...violations].map(([check, detail]) => `${name}: ${check}: ${detail}`)
}
