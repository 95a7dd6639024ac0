// Collects the evidence about one new revision that only the nodes have.
import { make } from '../../../../proto/codec.ts'
import {
  type ResponseCounts,
  type RevisionWatch,
  type Service,
  type Task,
  type UsageAnswer,
  v1,
} from '../../../../proto/index.ts'
import { withTimeout } from '../../../../runtime/deadline.ts'
import { hasCode } from '../../../../runtime/errors.ts'
import { isEngineUp } from '../../../../services/node/node.ts'
import { isDirty } from '../../../../services/task/outdated.ts'
import { isFailure } from '../../../../services/task/restart.ts'
import { isRolloutHeld } from '../../../../services/release/rollout.ts'
import { appliedAtMs, isRunningAsDesired } from '../../../../services/task/task.ts'
import { queryNode } from '../../../nodes/query-node.ts'
import { ResponseSampler, type SamplerDeps } from '../response-sampler.ts'
import { NO_RESPONSES } from '../responses.ts'
import { runTimeMs } from '../working.ts'
import { ResponseBaseline } from './baseline.ts'
import {
  dependenciesOf,
  isInAtomicDeploy,
  EXCUSE_MAX_MS,
  excusingService,
  type FailureSymptom,
  neighborsOf,
  POSTPONE_MAX_MS,
  restartingUntilMs,
  troubleFinder,
} from './dependencies.ts'
import {
  WATCH_MS,
  workingService,
  watchConfig,
} from '../../../../services/release/working-revision.ts'
import { hasDefaultMonitor } from '../../../../services/spec/default-monitor.ts'
import {
  failingResponses,
  hasRecentErrors,
  LASTING_MS,
  type ResponseSample,
  toleratedShare,
} from '../../../../services/release/error-rate.ts'

/** How much later than its client a dependency may be reported as failed. */
const REPORT_MS = 1_500
const PROBE_TIMEOUT_MS = 3_000
const PROBES_MAX = 16
const SAMPLES_MAX = 60
/** Samples are this far apart while no verdict is possible: in a long wait, or after the watch. */
const WAITING_PAUSE_MS = 15_000
/** The baseline is stored again when the share of errors that it tolerates changes by this much. */
const SHARE_STEP = 0.1

export type WatchEvidence = Partial<
  Pick<
    RevisionWatch,
    | 'checkedAtMs'
    | 'excusedAtMs'
    | 'excusedBy'
    | 'postponedAtMs'
    | 'responses'
    | 'doubtful'
    | 'completedAtMs'
  >
>

export class RevisionObserver {
  readonly #deps: SamplerDeps
  readonly #sampler: ResponseSampler
  readonly #isNew: (task: Task) => boolean
  readonly #isOld: (task: Task) => boolean
  readonly #baseline = new ResponseBaseline()
  /** Every 5xx response counts as an error. */
  #samples: readonly ResponseSample[] = []
  /** The same samples, in which the tasks' own 503 responses do not count as errors. */
  #lenientSamples: readonly ResponseSample[] = []
  /** Monotonic. */
  #sampledAtMs = -Infinity
  /** The working revision's tasks that were serving at the previous sample. */
  #served: readonly Task[] = []
  /** The first and the latest of each node's consecutive unanswered probes. Monotonic. */
  readonly #silences = new Map<string, { readonly firstMs: number; readonly lastMs: number }>()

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
    this.#isOld = task => groupOf(task) === false
    this.#sampler = new ResponseSampler(deps, { ...service, rollout: null }, groupOf, isWarm)
  }

  /** Returns the fields that have to change. */
  async observe(service: Service, watch: RevisionWatch): Promise<WatchEvidence> {
    const tasks = this.#tasksOf(service).filter(this.#isNew)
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
    const failed = tasks.filter(isFailure).filter(task => appliedAtMs(task) > watch.checkedAtMs)
    const times = failed.map(appliedAtMs).filter(atMs => Math.abs(clock.now() - atMs) >= REPORT_MS)
    if (times.length === 0 || this.#troubledUntilMs(service) === undefined) return {}
    const checkedAtMs = times.reduce((a, b) => Math.max(a, b))
    const excusing = (untilMs: number): WatchEvidence => {
      const excusedAtMs = Math.min(checkedAtMs, untilMs)
      if (excusedAtMs <= watch.excusedAtMs) return { checkedAtMs }
      const excusedBy = store.view(tx =>
        excusingService(tx, service, watch.startedAtMs, excusedAtMs),
      )
      return { checkedAtMs, excusedAtMs, excusedBy }
    }
    const responds = await this.#probeNodes(store.view(tx => dependenciesOf(tx, service)))
    const troubledUntilMs = responds ? (this.#troubledUntilMs(service) ?? 0) : Infinity
    const firstAtMs = times
      .filter(atMs => atMs > troubledUntilMs)
      .reduce((a, b) => Math.min(a, b), Infinity)
    if (firstAtMs === Infinity) return excusing(troubledUntilMs)
    const untilMs = await this.#restartingUntilMs(
      service,
      watch,
      'crashes',
      failed.map(({ nodeId }) => nodeId),
    )
    if (untilMs < firstAtMs) return excusing(troubledUntilMs)
    // The failures stay unchecked until the neighbor is back, and count if that takes too long.
    const postponed = this.#postpone(watch, firstAtMs)
    return clock.now() <= untilMs ? postponed : { ...postponed, ...excusing(untilMs) }
  }

  async #checkResponses(
    service: Service,
    watch: RevisionWatch,
    tasks: readonly Task[],
  ): Promise<WatchEvidence> {
    const { clock } = this.#deps
    if (!service.spec?.routes.length || watch.responses?.errors) return {}
    const isJudged = !isRolloutHeld(service) && isInWindow(service, tasks, clock.now())
    const isWaiting = watch.ended || (!isJudged && clock.now() - watch.startedAtMs > WATCH_MS)
    if (isWaiting && clock.monotonic() - this.#sampledAtMs < WAITING_PAUSE_MS) return {}
    await this.#sampler.sample()
    this.#sampledAtMs = clock.monotonic()
    if (watch.ended) {
      this.#recordSample()
      return this.#doubt(watch)
    }
    const baseline = this.#updateBaseline(service, watch, tasks)
    return {
      ...(isWorthStoring(baseline, watch.responses) && { responses: baseline }),
      ...(isJudged && (await this.#judge(service, watch, baseline))),
    }
  }

  #updateBaseline(service: Service, watch: RevisionWatch, tasks: readonly Task[]): ResponseCounts {
    const { clock } = this.#deps
    const stored = watch.responses
    const old = this.#tasksOf(service).filter(this.#isOld)
    const serving = old.filter(isRunningAsDesired)
    const hasBegun =
      serving.length === 0 ||
      tasks.some(({ status }) => (status?.runningAtMs ?? 0) >= watch.startedAtMs)
    // The update itself may break old tasks that were serving well until it began.
    if (hasBegun && stored && isFlawless(stored)) return stored
    const witnesses = stored || serving.length > 0 ? [...serving, ...this.#served] : old
    this.#served = serving
    this.#baseline.record(
      this.#sampler.counters,
      new Set(witnesses.map(({ id }) => id)),
      clock.now(),
    )
    return (
      this.#baseline.latest(() => this.#troubledUntilMs(service) ?? 0) ?? stored ?? NO_RESPONSES
    )
  }

  async #judge(
    service: Service,
    watch: RevisionWatch,
    baseline: ResponseCounts,
  ): Promise<WatchEvidence> {
    const { clock, store } = this.#deps
    const errorsBefore = this.#samples.at(-1)?.counts.errors ?? 0
    const hasErrors = this.#recordSample().counts.errors > errorsBefore
    if (hasErrors && clock.now() <= (this.#troubledUntilMs(service) ?? 0))
      return this.#excuse(watch)
    const isAtomic = store.view(tx => isInAtomicDeploy(tx, service))
    const responses = failingResponses(isAtomic ? this.#samples : this.#lenientSamples, baseline)
    if (!responses) return this.#doubt(watch)
    if (!(await this.#probeNodes(store.view(tx => dependenciesOf(tx, service)))))
      return this.#excuse(watch)
    const untilMs = await this.#restartingUntilMs(service, watch, 'errors', [
      ...this.#sampler.counters.keys(),
    ])
    return clock.now() <= untilMs ? this.#postpone(watch, clock.now()) : { responses }
  }

  #recordSample(): ResponseSample {
    const atMs = this.#deps.clock.monotonic()
    const { all, lenient } = this.#sampler.sums
    const sample = { atMs, ...all }
    this.#samples = [...this.#samples.slice(1 - SAMPLES_MAX), sample]
    this.#lenientSamples = [...this.#lenientSamples.slice(1 - SAMPLES_MAX), { atMs, ...lenient }]
    return sample
  }

  #doubt(watch: RevisionWatch): WatchEvidence {
    const doubtful = hasRecentErrors(this.#samples) ?? watch.doubtful
    return doubtful === watch.doubtful ? {} : { doubtful }
  }

  #tasksOf({ id }: Service): readonly Task[] {
    return this.#deps.store.view(tx => tx.tasksOfService(id))
  }

  /** Discards the errors so far. */
  #excuse(watch: RevisionWatch): WatchEvidence {
    const isHidden = hasRecentErrors(this.#samples)
    this.#samples = this.#samples.slice(-1)
    this.#lenientSamples = this.#lenientSamples.slice(-1)
    return isHidden ? this.#prolong(watch) : {}
  }

  #postpone(watch: RevisionWatch, atMs: number): WatchEvidence {
    return { ...this.#prolong(watch), ...(!watch.postponedAtMs && { postponedAtMs: atMs }) }
  }

  /** Extends the watch, which must not end while an outage prevents a verdict. */
  #prolong({ completedAtMs }: RevisionWatch): WatchEvidence {
    const nowMs = this.#deps.clock.now()
    return completedAtMs > 0 && nowMs - completedAtMs > LASTING_MS ? { completedAtMs: nowMs } : {}
  }

  #troubledUntilMs(service: Service): number | undefined {
    const startedAtMs = service.watch?.startedAtMs ?? 0
    return this.#deps.store.view(tx => troubleFinder(tx, service, startedAtMs)())
  }

  /**
   * Returns until when a neighbor was restarting, or 0 once neighbors have used up their minute.
   * @param respondingIds the nodes that are known to be up
   */
  async #restartingUntilMs(
    service: Service,
    { startedAtMs, postponedAtMs = Infinity }: RevisionWatch,
    symptom: FailureSymptom,
    respondingIds: readonly string[],
  ): Promise<number> {
    const { store, clock } = this.#deps
    if (clock.now() >= postponedAtMs + POSTPONE_MAX_MS) return 0
    const untilMs = store.view(tx => restartingUntilMs(tx, service, startedAtMs, symptom))
    if (clock.now() <= untilMs) return untilMs
    const neighbors = store.view(tx => neighborsOf(tx, service))
    return (await this.#probeNodes(neighbors, respondingIds)) ? untilMs : Infinity
  }

  /** Whether the nodes of all the services respond. A lost node is not DOWN for several seconds. */
  async #probeNodes(
    services: readonly Service[],
    skippedIds: readonly string[] = [],
  ): Promise<boolean> {
    const nodeIds = this.#deps.store.view(tx =>
      services
        .map(({ id }) => tx.tasksOfService(id).filter(isRunningAsDesired))
        .sort((a, b) => a.length - b.length)
        .flatMap(tasks => tasks.map(({ nodeId }) => nodeId))
        .filter(id => isEngineUp(tx.get('node', id)) && !skippedIds.includes(id)),
    )
    const probed = [...new Set(nodeIds)].slice(0, PROBES_MAX)
    return !(await Promise.all(probed.map(id => this.#mayBeLost(id)))).includes(true)
  }

  /** A node that stays READY without ever responding is not lost, so its excuse ends. */
  async #mayBeLost(nodeId: string): Promise<boolean> {
    // A node that rejects the query, for example because it is busy, has responded.
    const responds = await this.#probe(nodeId).then(
      () => true,
      (error: unknown) => hasCode(error, 'ResourceExhausted'),
    )
    if (responds) {
      this.#silences.delete(nodeId)
      return false
    }
    const lastMs = this.#deps.clock.monotonic()
    const known = this.#silences.get(nodeId)
    // Only failures cause probes, so the node may have been responsive during a long pause.
    const firstMs = known && lastMs - known.lastMs < EXCUSE_MAX_MS ? known.firstMs : lastMs
    this.#silences.set(nodeId, { firstMs, lastMs })
    return lastMs - firstMs < EXCUSE_MAX_MS
  }

  #probe(nodeId: string): Promise<UsageAnswer> {
    const response = queryNode(this.#deps, nodeId, {
      kind: 'usage',
      usage: make(v1.UsageQuestion, {}),
    })
    return withTimeout(this.#deps.clock, PROBE_TIMEOUT_MS, "the node's response", response)
  }
}

function isWorthStoring(baseline: ResponseCounts, stored: ResponseCounts | null): boolean {
  if (!stored || isFlawless(baseline) !== isFlawless(stored)) return true
  const [share, storedShare] = [toleratedShare(baseline), toleratedShare(stored)]
  return Math.abs(share - storedShare) > SHARE_STEP || (share === 1) !== (storedShare === 1)
}

function isFlawless({ othersTotal, othersErrors }: ResponseCounts): boolean {
  return othersTotal > 0 && othersErrors === 0
}

/** An update can wait for days, so responses count only while a task is new, and at its end. */
function isInWindow(service: Service, tasks: readonly Task[], nowMs: number): boolean {
  const config = watchConfig(service)
  const windowMs = !config || hasDefaultMonitor(config) ? WATCH_MS : config.monitorMs
  return tasks
    .filter(isRunningAsDesired)
    .some(task => service.watch?.completedAtMs || runTimeMs(task, nowMs) < windowMs)
}
