// Collects the evidence about one new revision that only the nodes have.
import { make } from '../../../../proto/codec.ts'
import {
  type ResponseCounts,
  type RevisionWatch,
  type Service,
  type Task,
  TaskState,
  type UsageAnswer,
  v1,
} from '../../../../proto/index.ts'
import { withTimeout } from '../../../../runtime/deadline.ts'
import { hasCode } from '../../../../runtime/errors.ts'
import { isEngineUp } from '../../../../services/model/node.ts'
import { isDirty } from '../../../../services/model/outdated.ts'
import { isFailure } from '../../../../services/model/restart.ts'
import { isRolloutHeld, WAIT_LIMIT_MS } from '../../../../services/model/rollout.ts'
import { appliedAtMs, isDesired, observedState } from '../../../../services/model/task.ts'
import { queryNode } from '../../../nodes/query-node.ts'
import { ResponseSampler, type SamplerDeps } from '../response-sampler.ts'
import { NO_RESPONSES } from '../responses.ts'
import { runTimeMs } from '../working.ts'
import { ResponseBaseline } from './baseline.ts'
import { dependenciesOf, troubleFinder } from './dependencies.ts'
import {
  clientsSettledAtMs,
  frontendsOf,
  hasLikelierCause,
  hasOutageBehind,
  migrationsOn,
} from './frontends.ts'
import {
  WATCH_MS,
  workingService,
  watchConfig,
} from '../../../../services/model/working-revision.ts'
import { hasDefaultMonitor } from '../../../../services/spec/default-monitor.ts'
import {
  failingResponses,
  hasRecentErrors,
  LASTING_MS,
  type ResponseSample,
  toleratedShare,
} from './error-rate.ts'

/** How much later than its client a dependency may be reported as failed. */
const REPORT_MS = 1_500
const PROBE_TIMEOUT_MS = 3_000
const PROBES_MAX = 16
const SAMPLES_MAX = 60
/** The pause between samples while an update has been waiting for more than a minute. */
const WAITING_PAUSE_MS = 15_000
/** The baseline is stored again when the share of errors that it tolerates changes by this much. */
const SHARE_STEP = 0.1
/** Covers a client's wait for its dependencies and its update. A manual canary can take days. */
const CLIENT_WAIT_MAX_MS = 2 * WAIT_LIMIT_MS

export type WatchEvidence = Partial<
  Pick<RevisionWatch, 'checkedAtMs' | 'excusedAtMs' | 'responses' | 'doubtful' | 'completedAtMs'>
>

export class RevisionObserver {
  readonly #deps: SamplerDeps
  readonly #sampler: ResponseSampler
  readonly #isNew: (task: Task) => boolean
  readonly #isOld: (task: Task) => boolean
  /** Empty if the service has routes of its own. */
  readonly #frontends: readonly Service[]
  readonly #baseline = new ResponseBaseline()
  #samples: readonly ResponseSample[] = []
  /** Monotonic. */
  #sampledAtMs = -Infinity
  /** The working revision's tasks that were serving at the previous sample. */
  #served: readonly Task[] = []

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
    this.#frontends = deps.store.view(tx => frontendsOf(tx, service))
    const ids = this.#frontends.map(({ id }) => id)
    // A frontend's responses do not show which task it has used.
    const areAllWarm = (): boolean => this.#tasksOf([service]).filter(isServing).every(isWarm)
    const plain = { ...service, rollout: null }
    this.#sampler =
      ids.length > 0
        ? new ResponseSampler(deps, plain, () => true, areAllWarm, ids)
        : new ResponseSampler(deps, plain, groupOf, isWarm)
  }

  /** Returns the fields of the watch that have to change. */
  async observe(service: Service, watch: RevisionWatch): Promise<WatchEvidence> {
    const tasks = this.#tasksOf([service]).filter(this.#isNew)
    const [failures, responses] = await Promise.all([
      this.#checkFailures(service, watch, tasks),
      this.#checkResponses(service, watch, tasks),
    ])
    return { ...this.#outlastClients(service, watch), ...failures, ...responses }
  }

  #outlastClients(service: Service, { startedAtMs, completedAtMs }: RevisionWatch): WatchEvidence {
    const nowMs = this.#deps.clock.now()
    if (this.#frontends.length === 0 || nowMs - startedAtMs > CLIENT_WAIT_MAX_MS) return {}
    if (completedAtMs === 0 || nowMs - completedAtMs <= LASTING_MS) return {}
    const atMs = this.#deps.store.view(tx =>
      clientsSettledAtMs(tx, service, this.#frontends, nowMs),
    )
    return atMs > completedAtMs ? { completedAtMs: atMs } : {}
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
    const hasResponses = service.spec?.routes.length || this.#frontends.length > 0
    if (!hasResponses || watch.responses?.errors) return {}
    const isJudged = !isRolloutHeld(service) && isInWindow(service, tasks, clock.now())
    const isWaiting = !isJudged && clock.now() - watch.startedAtMs > WATCH_MS
    if (isWaiting && clock.monotonic() - this.#sampledAtMs < WAITING_PAUSE_MS) return {}
    await this.#sampler.sample()
    this.#sampledAtMs = clock.monotonic()
    const baseline = this.#updateBaseline(service, watch, tasks)
    return {
      ...(isWorthStoring(baseline, watch.responses) && { responses: baseline }),
      ...(isJudged && (await this.#judge(service, watch, baseline))),
    }
  }

  #updateBaseline(service: Service, watch: RevisionWatch, tasks: readonly Task[]): ResponseCounts {
    const { clock } = this.#deps
    const stored = watch.responses
    const old = this.#tasksOf([service]).filter(this.#isOld)
    const serving = old.filter(isServing)
    const hasBegun =
      serving.length === 0 ||
      tasks.some(({ status }) => (status?.runningAtMs ?? 0) >= watch.startedAtMs)
    // The update itself may break old tasks that were serving well until it began.
    if (hasBegun && stored && (isFlawless(stored) || this.#frontends.length > 0)) return stored
    const own = stored || serving.length > 0 ? [...serving, ...this.#served] : old
    const witnesses = [...own, ...this.#tasksOf(this.#frontends).filter(isServing)]
    this.#served = serving
    this.#baseline.record(
      this.#sampler.counters,
      new Set(witnesses.map(({ id }) => id)),
      clock.now(),
    )
    return this.#baseline.latest(() => this.#troubledUntilMs(service)) ?? stored ?? NO_RESPONSES
  }

  async #judge(
    service: Service,
    watch: RevisionWatch,
    baseline: ResponseCounts,
  ): Promise<WatchEvidence> {
    const { clock } = this.#deps
    const counts = this.#sampler.counts ?? NO_RESPONSES
    const sample = { atMs: clock.monotonic(), counts, warm: this.#sampler.warm }
    const hasErrors = counts.errors > (this.#samples.at(-1)?.counts.errors ?? 0)
    this.#samples = [...this.#samples.slice(1 - SAMPLES_MAX), sample]
    if (hasErrors && (this.#hasOtherCause(service) || (await this.#isBeingMigrated(service))))
      return this.#excuse(watch)
    const responses = failingResponses(this.#samples, baseline)
    const doubtful = hasRecentErrors(this.#samples) ?? watch.doubtful
    if (!responses) return doubtful === watch.doubtful ? {} : { doubtful }
    const probes = [service, ...this.#frontends].map(each => this.#probeDependencies(each))
    return (await Promise.all(probes)).every(Boolean) ? { responses } : this.#excuse(watch)
  }

  #hasOtherCause(service: Service): boolean {
    const nowMs = this.#deps.clock.now()
    if (nowMs <= this.#troubledUntilMs(service)) return true
    const isJudged = (other: Service): boolean =>
      !isRolloutHeld(other) &&
      toleratedShare(other.watch?.responses ?? NO_RESPONSES) < 1 &&
      isInWindow(
        other,
        this.#tasksOf([other]).filter(task => !isDirty(task, other)),
        nowMs,
      )
    return this.#deps.store.view(
      tx =>
        this.#frontends.some(each => hasOutageBehind(tx, each, service, nowMs)) ||
        hasLikelierCause(tx, service, isJudged),
    )
  }

  /**
   * A migration's locks make clients fail, and a fallback would interrupt it. Only one that has a
   * connection counts, because a migration that cannot reach a bad revision may retry for ever.
   */
  async #isBeingMigrated(service: Service): Promise<boolean> {
    if (this.#frontends.length === 0) return false
    const { store, clock } = this.#deps
    const tasks = store.view(tx => migrationsOn(tx, service, clock.now())).slice(0, PROBES_MAX)
    const results = await Promise.allSettled(tasks.map(task => this.#probe(task.nodeId, [task.id])))
    return results.some(
      each => each.status === 'rejected' || each.value.usages.some(({ open }) => open > 0),
    )
  }

  #probe(nodeId: string, taskIds: readonly string[] = []): Promise<UsageAnswer> {
    const usage = make(v1.UsageQuestion, { taskIds })
    const response = queryNode(this.#deps, nodeId, { kind: 'usage', usage })
    return withTimeout(this.#deps.clock, PROBE_TIMEOUT_MS, "the node's response", response)
  }

  #tasksOf(services: readonly Service[]): readonly Task[] {
    return this.#deps.store.view(tx => services.flatMap(({ id }) => tx.tasksOfService(id)))
  }

  /** Discards the errors so far. The watch must not run out while an outage hides the revision. */
  #excuse({ completedAtMs }: RevisionWatch): WatchEvidence {
    const nowMs = this.#deps.clock.now()
    const isHidden = hasRecentErrors(this.#samples)
    this.#samples = this.#samples.slice(-1)
    const isRunningOut = completedAtMs > 0 && nowMs - completedAtMs > LASTING_MS
    return isHidden && isRunningOut ? { completedAtMs: nowMs } : {}
  }

  #troubledUntilMs(service: Service): number {
    const startedAtMs = service.watch?.startedAtMs ?? 0
    return this.#deps.store.view(tx => troubleFinder(tx, service, startedAtMs)()) ?? 0
  }

  /** Whether the nodes of all dependencies respond. A lost node is not DOWN for several seconds. */
  async #probeDependencies(service: Service): Promise<boolean> {
    const nodeIds = this.#deps.store.view(tx =>
      dependenciesOf(tx, service)
        .map(({ id }) => tx.tasksOfService(id).filter(isServing))
        .sort((a, b) => a.length - b.length)
        .flatMap(tasks => tasks.map(({ nodeId }) => nodeId))
        .filter(id => isEngineUp(tx.get('node', id))),
    )
    const results = await Promise.allSettled(
      [...new Set(nodeIds)].slice(0, PROBES_MAX).map(id => this.#probe(id)),
    )
    // A node that rejects the query, for example because it is busy, has responded.
    return !results.some(
      each => each.status === 'rejected' && !hasCode(each.reason, 'ResourceExhausted'),
    )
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
    .filter(isServing)
    .some(task => service.watch?.completedAtMs || runTimeMs(task, nowMs) < windowMs)
}

function isServing(task: Task): boolean {
  return isDesired(task) && observedState(task) === TaskState.RUNNING
}
