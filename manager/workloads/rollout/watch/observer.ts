// Collects the evidence about one new revision that only the nodes have.
import { make } from '../../../../proto/codec.ts'
import {
  type RevisionWatch,
  type Service,
  type Task,
  TaskState,
  v1,
} from '../../../../proto/index.ts'
import { withTimeout } from '../../../../runtime/deadline.ts'
import { hasCode } from '../../../../runtime/errors.ts'
import { isEngineUp } from '../../../../services/model/node.ts'
import { isDirty } from '../../../../services/model/outdated.ts'
import { isFailure } from '../../../../services/model/restart.ts'
import { isRolloutHeld } from '../../../../services/model/rollout.ts'
import { appliedAtMs, isDesired, observedState } from '../../../../services/model/task.ts'
import { queryNode } from '../../../nodes/query-node.ts'
import { ResponseSampler, type SamplerDeps } from '../response-sampler.ts'
import { runTimeMs } from '../working.ts'
import { dependenciesOf, troubleFinder } from './dependencies.ts'
import { WATCH_MS, workingService } from '../../../../services/model/working-revision.ts'
import { hasDefaultMonitor } from '../../../../services/spec/default-monitor.ts'
import { failingResponses, hasRecentErrors, LASTING_MS, type ResponseSample } from './error-rate.ts'

/** How much later than its client a dependency may be reported as failed. */
const REPORT_MS = 1_500
const PROBE_TIMEOUT_MS = 3_000
const PROBES_MAX = 16
const SAMPLES_MAX = 60

export type WatchEvidence = Partial<
  Pick<RevisionWatch, 'checkedAtMs' | 'excusedAtMs' | 'responses' | 'doubtful'>
>

export class RevisionObserver {
  readonly #deps: SamplerDeps
  readonly #sampler: ResponseSampler
  readonly #isNew: (task: Task) => boolean
  #samples: readonly ResponseSample[] = []

  constructor(deps: SamplerDeps, service: Service) {
    this.#deps = deps
    this.#isNew = task =>
      task.specVersion > (service.watch?.workingVersion ?? 0) &&
      (task.specVersion >= (service.meta?.specVersion ?? 0) || !isDirty(task, service))
    const isWarm = (task: Task): boolean => runTimeMs(task, deps.clock.now()) >= LASTING_MS
    // The errors of an earlier bad release must not count as usual.
    const working = workingService(service) ?? service
    const groupOf = (task: Task): boolean | undefined =>
      this.#isNew(task) || (isDirty(task, working) ? undefined : false)
    this.#sampler = new ResponseSampler(deps, { ...service, rollout: null }, groupOf, isWarm)
  }

  /** Returns the fields of the watch that have to change. */
  async observe(service: Service, watch: RevisionWatch): Promise<WatchEvidence> {
    const tasks = this.#deps.store.view(tx => tx.tasksOfService(service.id)).filter(this.#isNew)
    const [failures, responses] = await Promise.all([
      this.#checkFailures(service, watch, tasks),
      this.#checkResponses(service, watch, tasks),
    ])
    return { ...failures, ...responses }
  }

  async #checkFailures(
    service: Service,
    watch: RevisionWatch,
    tasks: readonly Task[],
  ): Promise<WatchEvidence> {
    const { store, clock } = this.#deps
    const checkedAtMs = tasks
      .filter(isFailure)
      .map(appliedAtMs)
      .filter(atMs => Math.abs(clock.now() - atMs) >= REPORT_MS)
      .reduce((a, b) => Math.max(a, b), 0)
    if (checkedAtMs <= watch.checkedAtMs) return {}
    if (store.view(tx => dependenciesOf(tx, service)).length === 0) return {}
    const responds = await this.#probeDependencies(service)
    const excusedAtMs = Math.min(checkedAtMs, responds ? this.#troubledUntilMs(service) : Infinity)
    return { checkedAtMs, excusedAtMs: Math.max(watch.excusedAtMs, excusedAtMs) }
  }

  async #checkResponses(
    service: Service,
    watch: RevisionWatch,
    tasks: readonly Task[],
  ): Promise<WatchEvidence> {
    const { clock } = this.#deps
    const baseline = watch.responses
    if (!service.spec?.routes.length || baseline?.errors) return {}
    if (baseline && (isRolloutHeld(service) || !isInWindow(service, tasks, clock.now()))) return {}
    await this.#sampler.sample()
    if (!baseline) return { responses: this.#sampler.earlier }
    const counts = this.#sampler.counts ?? make(v1.ResponseCounts, {})
    const sample = { atMs: clock.monotonic(), counts, warm: this.#sampler.warm }
    const hasErrors = counts.errors > (this.#samples.at(-1)?.counts.errors ?? 0)
    const isExcused = hasErrors && clock.now() <= this.#troubledUntilMs(service)
    this.#samples = isExcused ? [sample] : [...this.#samples.slice(1 - SAMPLES_MAX), sample]
    const responses = failingResponses(this.#samples, baseline)
    const doubtful = hasRecentErrors(this.#samples) ?? watch.doubtful
    if (!responses) return doubtful === watch.doubtful ? {} : { doubtful }
    if (await this.#probeDependencies(service)) return { responses }
    this.#samples = [sample]
    return {}
  }

  #troubledUntilMs(service: Service): number {
    const startedAtMs = service.watch?.startedAtMs ?? 0
    return this.#deps.store.view(tx => troubleFinder(tx, service, startedAtMs)()) ?? 0
  }

  /** Whether the nodes of all dependencies respond. A lost node is not DOWN for several seconds. */
  async #probeDependencies(service: Service): Promise<boolean> {
    const { store, clock } = this.#deps
    const nodeIds = store.view(tx =>
      dependenciesOf(tx, service)
        .map(({ id }) => tx.tasksOfService(id).filter(isServing))
        .sort((a, b) => a.length - b.length)
        .flatMap(tasks => tasks.map(({ nodeId }) => nodeId))
        .filter(id => isEngineUp(tx.get('node', id))),
    )
    const query = { kind: 'usage', usage: make(v1.UsageQuestion, {}) } as const
    const results = await Promise.allSettled(
      [...new Set(nodeIds)]
        .slice(0, PROBES_MAX)
        .map(id =>
          withTimeout(
            clock,
            PROBE_TIMEOUT_MS,
            "the node's response",
            queryNode(this.#deps, id, query),
          ),
        ),
    )
    // A node that rejects the query, for example because it is busy, has responded.
    return !results.some(
      each => each.status === 'rejected' && !hasCode(each.reason, 'ResourceExhausted'),
    )
  }
}

/** An update can wait for days, so responses count only while a task is new, and at its end. */
function isInWindow({ spec, watch }: Service, tasks: readonly Task[], nowMs: number): boolean {
  const windowMs =
    !spec?.update || hasDefaultMonitor(spec.update) ? WATCH_MS : spec.update.monitorMs
  return tasks
    .filter(isServing)
    .some(task => watch?.completedAtMs || runTimeMs(task, nowMs) < windowMs)
}

function isServing(task: Task): boolean {
  return isDesired(task) && observedState(task) === TaskState.RUNNING
}
