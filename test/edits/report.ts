// Reduces a failing sequence, and prints it as Compose files.
import { composeText } from './model.ts'
import { runSequence, type StepResult } from './run.ts'
import { describeStep } from './sequence.ts'

const checkOf = (results: readonly StepResult[]): string | undefined =>
  results.at(-1)?.faults[0]?.split(':')[0]

/** Drops as many of the first steps as possible while the same check fails. */
export async function reduce(results: readonly StepResult[]): Promise<readonly StepResult[]> {
  const steps = results.map(({ step }) => step)
  for (let length = 2; length < steps.length; length++) {
    const shorter = await runSequence(steps.slice(-length))
    if (checkOf(shorter) === checkOf(results)) return shorter
  }
  return results
}

/** Returns the files, and the output and the containers of the last deploy, as YAML documents. */
export function describeSequence(results: readonly StepResult[]): string {
  const files = results.map(
    ({ step, verdict }) =>
      `--- # ${describeStep(step)}: ${verdict}\n${composeText(step.file, step.crashing)}`,
  )
  const { output = '', evidence, faults = [] } = results.at(-1) ?? {}
  const time = (ms: number): string =>
    ms === Infinity ? 'never' : `${(ms - (evidence?.startMs ?? 0)) / 1000} s`
  const containers = (evidence?.containers ?? []).map(
    ({ task, startedMs, readyMs, endedMs }) =>
      `${task.serviceName}.${task.slot} (${task.spec?.container?.image}) on ${task.nodeId}: ` +
      `started ${time(startedMs)}, ready ${time(readyMs)}, ended ${time(endedMs)}`,
  )
  const comments = [...output.trimEnd().split('\n'), ...containers, ...faults]
  return files.join('') + comments.map(line => `# ${line}\n`).join('')
}
