// Keeps each built image and bundle on two nodes for as long as a retained revision needs it.
// @see docs/design/images.md
import { type Node, TaskState } from '../../proto/index.ts'
import { BUNDLE_GRACE_MS } from '../../services/project/bundle-transfer.ts'
import type { LeaderLoop, LoopDeps } from '../controller/loop.ts'
import {
  type LeaderOperation,
  type OperationPlan,
  OperationRunner,
} from '../controller/operations.ts'
import type { LoopWriter } from '../controller/writer.ts'
import type { StoreChange } from '../state/store/types.ts'
import { ContentCopies, FIRST_CHECK_MS, RECHECK_MS } from './copies.ts'
import { type ContentNeed, contentNeeds, isRolledOut } from './needs.ts'
import { acceptsCopies } from './placement.ts'
import { type BundleSweepDeps, sweepBundles } from './sweep.ts'

/** The store is scanned this long after a change, so that a burst of changes causes one scan. */
const SCAN_DELAY_MS = 2_000
const SWEEP_MS = BUNDLE_GRACE_MS / 2
const CONCURRENCY = { check: 4, copy: 2 } as const

export class ContentKeeper implements LeaderLoop {
  readonly name = 'content-copies'
  readonly #deps: LoopDeps & BundleSweepDeps
  readonly #runner: OperationRunner<void>
  readonly #changedNodes = new Set<string>()
  #needs = new Map<string, ContentNeed & { readonly copies: ContentCopies }>()
  #unneeded: ReadonlyMap<string, number> = new Map()
  #startedAtMs = 0
  #scanAtMs = 0
  #sweepAtMs = 0

  constructor(deps: LoopDeps & BundleSweepDeps) {
    this.#deps = deps
    this.#runner = new OperationRunner(deps, {
      name: this.name,
      notice: change => this.#notice(change),
      plan: writer => this.#plan(writer),
    })
  }

  start(): void {
    this.#startedAtMs = this.#deps.clock.monotonic()
    this.#scanAtMs = this.#startedAtMs
    this.#sweepAtMs = this.#scanAtMs + SWEEP_MS
    this.#runner.start()
  }

  stop(): Promise<void> {
    return this.#runner.stop()
  }

  /** Returns the label of each service's content that has only one copy, by node and service ID. */
  onlyCopies(): ReadonlyMap<string, ReadonlyMap<string, string>> {
    const byNode = new Map<string, Map<string, string>>()
    for (const { content, serviceIds, copies } of this.#needs.values()) {
      if (copies.onlyHolder === undefined) continue
      const labels = byNode.get(copies.onlyHolder) ?? new Map<string, string>()
      for (const id of serviceIds) labels.set(id, content.label)
      byNode.set(copies.onlyHolder, labels)
    }
    return byNode
  }

  #notice(change: StoreChange): boolean {
    if (change.kind === 'task') {
      const { spec, status } = change.after ?? {}
      if (status?.state !== TaskState.RUNNING) return false
      return this.#needs.get(spec?.container?.imageId ?? '')?.copies.isWaiting ?? false
    }
    if (change.kind === 'node') {
      if (storageState(change.before) === storageState(change.after)) return false
      this.#changedNodes.add((change.after ?? change.before)?.id ?? '')
    } else if (change.kind === 'service') {
      const { before, after } = change
      const isSameSpec = before?.meta?.specVersion === after?.meta?.specVersion
      if (isSameSpec && before?.images.length === after?.images.length) return false
    } else return false
    const dueMs = this.#deps.clock.monotonic() + SCAN_DELAY_MS
    if (this.#scanAtMs <= dueMs) return false
    this.#scanAtMs = dueMs
    return true
  }

  async #plan(writer: LoopWriter): Promise<OperationPlan<void>> {
    const { clock } = this.#deps
    const nowMs = clock.monotonic()
    if (nowMs >= this.#scanAtMs) this.#scan()
    // A new leader cannot find existing copies until the nodes have connected to it.
    if (nowMs >= this.#startedAtMs + FIRST_CHECK_MS) this.#checkRolledOut()
    await this.#report(writer)
    const operations = [...this.#steps('check'), ...this.#steps('copy')]
    if (nowMs >= this.#sweepAtMs)
      operations.push(operation('sweep', ({ signal }) => this.#sweep(signal)))
    const nextMs = [...this.#needs.values()]
      .flatMap(({ copies }) => [copies.dueMs, copies.reportAtMs])
      .filter(ms => ms > nowMs)
      .reduce((a, b) => Math.min(a, b), this.#scanAtMs)
    return { operations, dueMs: clock.now() + Math.ceil(nextMs - clock.monotonic()) }
  }

  #scan(): void {
    const before = this.#needs
    this.#needs = new Map()
    for (const [key, need] of this.#deps.store.view(contentNeeds)) {
      const copies = before.get(key)?.copies ?? new ContentCopies(this.#deps, need.content)
      if (this.#changedNodes.size > 0) copies.nodesChanged(this.#changedNodes)
      this.#needs.set(key, { ...need, copies })
    }
    this.#changedNodes.clear()
    this.#scanAtMs = this.#deps.clock.monotonic() + RECHECK_MS
  }

  #checkRolledOut(): void {
    for (const need of this.#needs.values())
      if (need.copies.isWaiting && this.#deps.store.view(tx => isRolledOut(tx, need)))
        need.copies.stopWaiting()
  }

  /** Lists running steps first, because the runner cancels those that are not listed. */
  #steps(step: keyof typeof CONCURRENCY): LeaderOperation<void>[] {
    const nowMs = this.#deps.clock.monotonic()
    const rank = ({ key }: LeaderOperation<void>): number => (this.#runner.active(key) ? 0 : 1)
    return [...this.#needs]
      .filter(([, { copies }]) => copies.nextStep === step && copies.dueMs <= nowMs)
      .map(([key, { copies }]) =>
        operation(`${step} ${key}`, context =>
          step === 'check'
            ? copies.check(change => context.write(change))
            : copies.copy(context.signal),
        ),
      )
      .toSorted((a, b) => rank(a) - rank(b))
      .slice(0, CONCURRENCY[step])
  }

  async #sweep(signal: AbortSignal): Promise<void> {
    try {
      this.#unneeded = await sweepBundles(this.#deps, this.#unneeded, signal)
    } finally {
      this.#sweepAtMs = this.#deps.clock.monotonic() + SWEEP_MS
    }
  }

  async #report(writer: LoopWriter): Promise<void> {
    const { store } = this.#deps
    // Undefined keeps the stored problem, which an earlier leader may have reported.
    const problems = new Map<string, string | undefined>()
    for (const { serviceIds, copies } of this.#needs.values()) {
      const { problem } = copies
      if (problem !== '') for (const id of serviceIds) problems.set(id, problems.get(id) ?? problem)
    }
    const outdated = store
      .view(tx => tx.list('service'))
      .filter(({ id, contentProblem }) => {
        const problem = problems.has(id) ? problems.get(id) : ''
        return problem !== undefined && problem !== (contentProblem ?? '')
      })
    if (outdated.length === 0) return
    await writer.all(outdated, {
      subject: ({ id }) => ({ kind: 'service', id }),
      change(tx, { id }) {
        const service = tx.get('service', id)
        if (service) tx.update('service', { ...service, contentProblem: problems.get(id) ?? '' })
      },
    })
  }
}

function operation(key: string, run: LeaderOperation<void>['run']): LeaderOperation<void> {
  return {
    key,
    subject: { kind: 'service', id: key },
    run,
    retryInMs: () => RECHECK_MS,
  }
}

function storageState(node: Node | undefined): string {
  return node ? `${node.status?.state} ${acceptsCopies(node)}` : ''
}
