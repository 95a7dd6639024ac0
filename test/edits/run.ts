// Deploys the steps of a sequence on a simulated cluster, and checks each of them.
import { join } from 'node:path'
import { StackChange, type StackStep } from '../../proto/index.ts'
import { SimulatedCluster, STACK } from '../histories/cluster.ts'
import { commandOutcome, deployOutcome, type Outcome } from '../histories/outcome.ts'
import { FAILURES, judge, type Verdict } from '../histories/replay.ts'
import type { Difference } from '../histories/snapshot.ts'
import { SECOND } from '../manager/world.ts'
import { checkData, checkExclusion } from './check-data.ts'
import { checkFailure } from './check-failure.ts'
import { checkOrder } from './check-order.ts'
import { checkRequests } from './check-requests.ts'
import { type Evidence, inStack } from './evidence.ts'
import { composeText, type FileModel } from './model.ts'
import { Observer } from './observer.ts'
import type { Step } from './sequence.ts'

/** How long a cluster runs after a failed deploy, so that the failure can be undone. */
const RECOVERY_MS = 90 * SECOND

export interface StepResult {
  readonly step: Step
  readonly verdict: Verdict | 'crashed'
  /** Each fault starts with the name of its check and a colon. */
  readonly faults: readonly string[]
  readonly output: string
  /** Undefined if the deploy was rejected. */
  readonly evidence: Evidence | undefined
}

export function checkStatements(evidence: Evidence): readonly string[] {
  const checks = [checkOrder, checkRequests, checkFailure, checkData, checkExclusion]
  return checks.flatMap(check => check(evidence))
}

/** Ends after the first step with a fault. After a stuck deploy, continues on an empty cluster. */
export async function runSequence(steps: readonly Step[]): Promise<readonly StepResult[]> {
  const results: StepResult[] = []
  while (results.length < steps.length && !results.at(-1)?.faults.length) {
    const cluster = await SimulatedCluster.start()
    const stack = new EditedStack(cluster)
    for (const step of steps.slice(results.length)) {
      const result = await stack.apply(step)
      results.push(result)
      if (result.faults.length > 0 || /blocked|stuck/.test(result.verdict)) break
    }
    await cluster.close()
  }
  return results
}

interface SucceededRevision {
  readonly number: number
  /** How its specs differed from those of a fresh deploy. A rollback restores that too. */
  readonly differences: readonly Difference[]
}

class EditedStack {
  readonly cluster: SimulatedCluster
  differences: readonly Difference[] = []
  readonly #observer: Observer
  /** The latest revision that each text of the file has had. */
  readonly #revisions = new Map<string, SucceededRevision>()
  #file: FileModel | undefined
  #attempted: readonly FileModel[] = []
  #unfinished: readonly StackStep[] = []

  constructor(cluster: SimulatedCluster) {
    this.cluster = cluster
    this.#observer = new Observer(cluster)
  }

  async apply(step: Step): Promise<StepResult> {
    const { cluster } = this
    const text = composeText(step.file, step.crashing)
    const restored = step.isRollback ? this.#revisions.get(text) : undefined
    const argv = this.#command(step, text, restored)
    // No image crashes on the reference cluster, and it saves time by skipping the watch.
    const other = await SimulatedCluster.start()
    const fresh = await deployOutcome(other, [...writeFile(other, text), '--detach'])
    const earlier = cluster.accepted.length
    const endObservation = this.#observer.begin()
    const deploy = async (...flags: readonly string[]): Promise<Outcome> => {
      await cluster.skein(...argv, ...flags, '--dry-run')
      return commandOutcome(cluster, [...argv, ...flags])
    }
    const running = { cluster, differences: this.differences.concat(restored?.differences ?? []) }
    const { verdict, why, result, all } = await judge(running, deploy, { cluster: other, fresh })
    await other.close()
    const { exit, output } = result
    const response = cluster.accepted[earlier]
    const crashing = response && step.crashing && inStack(step.crashing)
    if (crashing) await cluster.run(RECOVERY_MS)
    else await this.#observer.awaitQuiet()
    const isFailure = !crashing && FAILURES.some(each => each === verdict)
    const faults = isFailure ? [`${verdict}: ${why.join('; ')}`] : []
    if (!response) return { step, verdict, faults, output, evidence: undefined }

    const facts = { plan: response.steps, file: step.file, unfinished: this.#unfinished }
    const evidence = {
      ...endObservation(),
      ...facts,
      earlier: this.#file,
      attempted: this.#attempted,
      crashing,
      exit,
    }
    faults.push(...checkStatements(evidence), ...this.#checkPreview(response.steps))
    this.#unfinished = result.state === 'converged' ? [] : [...this.#unfinished, ...response.steps]
    this.#attempted = result.state === 'converged' ? [] : [...this.#attempted, step.file]
    if (result.state === 'converged') {
      this.differences = all
      this.#file = step.file
      const differences = all.filter(({ object }) => object.startsWith('service '))
      if (response.revision) this.#revisions.set(text, { number: response.revision, differences })
      faults.push(...(await this.#checkRepetition(text)))
    }
    const state = faults.length > 0 ? (await cluster.skein('status')).output : ''
    const isCrash = crashing && verdict !== 'blocked'
    return {
      step,
      verdict: isCrash ? 'crashed' : verdict,
      faults,
      output: output + state,
      evidence,
    }
  }

  #command({ isAtomic }: Step, text: string, restored?: SucceededRevision): readonly string[] {
    if (restored) return ['stack', 'rollback', '--to', String(restored.number), STACK]
    const flags = isAtomic ? ['--atomic'] : []
    return ['deploy', '--prune', '--name', STACK, ...writeFile(this.cluster, text), ...flags]
  }

  #checkPreview(steps: readonly StackStep[]): readonly string[] {
    const previewed = this.cluster.previewed.at(-1)?.steps ?? []
    // A new object gets another ID in each run.
    const text = (step?: StackStep): string =>
      JSON.stringify(step ?? null).replaceAll(/\b[a-z\d]{25}\b/g, 'ID')
    return Array.from({ length: Math.max(steps.length, previewed.length) }, (_, at) => at)
      .filter(at => text(steps[at]) !== text(previewed[at]))
      .map(at => `dry run: ${text(previewed[at])} became ${text(steps[at])}`)
  }

  async #checkRepetition(text: string): Promise<readonly string[]> {
    const endObservation = this.#observer.begin()
    const { exit } = await this.cluster.deploy({ 'compose.yml': text }, '--prune')
    await this.cluster.run(2 * SECOND)
    const { containers, startMs } = endObservation()
    const changed = this.cluster.accepted.at(-1)?.steps.filter(it => it.change !== StackChange.KEEP)
    const touched = containers.filter(it => it.startedMs > startMs || it.endedMs < Infinity)
    return [
      ...(exit === 0 ? [] : [`exits with ${exit}`]),
      ...(changed ?? []).map(it => `changes ${it.kind} ${it.name} (${it.details.join()})`),
      ...touched.map(({ task }) => `starts or stops a container of ${task.serviceName}`),
    ].map(fault => `repetition: deploying the same file again ${fault}`)
  }
}

/** Returns the flags that select the file. */
function writeFile(cluster: SimulatedCluster, text: string): readonly string[] {
  cluster.write({ 'compose.yml': text })
  return ['-f', join(cluster.project, 'compose.yml')]
}
