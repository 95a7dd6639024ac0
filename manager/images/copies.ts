// Tracks and repairs the copies of one built image or bundle.
import type { Node } from '../../proto/index.ts'
import { messageOf } from '../../runtime/errors.ts'
import { hasContainerdStore } from '../../services/docker/images/content.ts'
import { nodeName, nodeNameOf } from '../../services/kinds/object-names.ts'
import type { OperationContext } from '../controller/operations.ts'
import {
  type ContentDeps,
  type ContentHolder,
  type StoredContent,
  exportFrom,
  findHolders,
} from './content.ts'
import { CONTENT_COPIES, copyTargets, hasEnoughCopies } from './placement.ts'
import { isReady } from '../../services/node/node.ts'
import { COPY_OVERDUE_MS } from '../../services/status/problem.ts'

export const RECHECK_MS = 300_000
/** Lets a new revision's tasks fetch its image first. Unlike a spare copy, theirs has the tag. */
export const FIRST_CHECK_MS = 10_000
const RETRY_MS = 10_000
const REPORT_AFTER_MS = 30_000

export class ContentCopies {
  readonly #deps: ContentDeps
  readonly #content: StoredContent
  /** Undefined until the first check. */
  #holders: readonly ContentHolder[] | undefined
  #target: Node | undefined
  /** The numbers of checks and copies since there were last enough copies. */
  #checks = 0
  #attempts = 0
  #failure = ''
  #shortSinceMs = Infinity
  #dueMs: number

  constructor(deps: ContentDeps, content: StoredContent) {
    this.#deps = deps
    this.#content = content
    this.#dueMs = deps.clock.monotonic() + FIRST_CHECK_MS
  }

  /** When the next step is due (monotonic ms). */
  get dueMs(): number {
    return this.#dueMs
  }

  /** When a shortage of copies becomes a problem (monotonic ms). */
  get reportAtMs(): number {
    return this.#shortSinceMs + (this.#isCopying ? COPY_OVERDUE_MS : REPORT_AFTER_MS)
  }

  /** Whether a copy is queued, being sent or being verified, and none has failed. */
  get #isCopying(): boolean {
    return this.#failure === '' && (this.#target !== undefined || this.#attempts > 0)
  }

  get nextStep(): 'check' | 'copy' {
    return this.#target ? 'copy' : 'check'
  }

  /** Empty if there are enough copies or soon will be, and undefined if it is too early to tell. */
  get problem(): string | undefined {
    const { clock, store } = this.#deps
    const { label } = this.#content
    if (this.#holders && this.#shortSinceMs === Infinity) return ''
    if (!this.#holders || clock.monotonic() < this.#shortSinceMs + REPORT_AFTER_MS) return undefined
    if (clock.monotonic() < this.reportAtMs) return ''
    const [holder] = this.#holders
    if (!holder) return `no ready node has ${label}`
    const cause =
      this.#failure ||
      (this.#isCopying
        ? `a second copy has not been completed in ${COPY_OVERDUE_MS / 60_000} minutes`
        : 'no other node can store a copy')
    return `only node ${store.view(tx => nodeNameOf(tx, holder.nodeId))} has ${label}: ${cause}`
  }

  /** The ID of the node that had the only copy at the last check, if there was just one. */
  get onlyHolder(): string | undefined {
    return this.#holders?.length === 1 ? this.#holders[0]?.nodeId : undefined
  }

  /** Whether the first check is not due yet. */
  get isWaiting(): boolean {
    return !this.#holders && this.#dueMs > this.#deps.clock.monotonic()
  }

  stopWaiting(): void {
    this.#dueMs = this.#deps.clock.monotonic()
  }

  /** Brings the next check forward if a change to these nodes could affect its result. */
  nodesChanged(nodeIds: ReadonlySet<string>): void {
    if (!this.#holders) return
    if (this.#checks === 0 && !this.#holders.some(({ nodeId }) => nodeIds.has(nodeId))) return
    this.#dueMs = this.#deps.clock.monotonic()
    this.#checks = Math.min(this.#checks, 1)
  }

  /** After a failure, the next check tries again. */
  async #retainOn(holders: readonly ContentHolder[]): Promise<void> {
    for (const { nodeId } of holders)
      if (this.#deps.store.view(tx => hasContainerdStore(tx.get('node', nodeId))))
        await this.#content.retain?.(this.#deps, nodeId).catch(() => undefined)
  }

  async check(write: OperationContext['write']): Promise<void> {
    const { store, clock } = this.#deps
    const content = this.#content
    const isEnough = (found: readonly ContentHolder[]): boolean =>
      store.view(tx => hasEnoughCopies(found.flatMap(({ nodeId }) => tx.get('node', nodeId) ?? [])))
    const dueMs = this.#dueMs
    const holders = await findHolders(this.#deps, content, isEnough, idsOf(this.#holders ?? []))
    await this.#retainOn(holders)
    await content.record?.(this.#deps, write).catch(() => undefined)
    const nowMs = clock.monotonic()
    const wanted = Math.min(
      CONTENT_COPIES,
      store.view(tx => tx.list('node').length),
    )
    const ready = store.view(tx => tx.list('node')).filter(isReady)
    const targets = copyTargets(ready, idsOf(holders), content.group)
    if (holders.length > (this.#holders?.length ?? 0)) this.#attempts = 0
    this.#holders = holders
    this.#target = targets[this.#attempts % targets.length]
    this.#shortSinceMs = holders.length >= wanted ? Infinity : Math.min(this.#shortSinceMs, nowMs)
    this.#checks = isEnough(holders) ? 0 : this.#checks + 1
    if (this.#target) {
      if (this.#attempts > 0) this.#failure ||= 'the copy that was sent to another node is gone'
      this.#dueMs = nowMs + backoffMs(this.#attempts)
      return
    }
    this.#attempts = 0
    this.#failure = ''
    // If a node changed during this check, the next one is already due.
    if (this.#dueMs === dueMs)
      this.#dueMs = nowMs + (this.#checks === 0 ? RECHECK_MS : backoffMs(this.#checks))
  }

  /** Makes the copy that the last check planned. The next check verifies it. */
  async copy(signal: AbortSignal): Promise<void> {
    const target = this.#target
    const holder = this.#holders?.[this.#attempts % this.#holders.length]
    if (!target || !holder) return
    this.#attempts += 1
    try {
      await this.#content.load(
        this.#deps,
        target.id,
        exportFrom(this.#deps, holder, signal),
        signal,
      )
    } catch (error) {
      // Keep the first cause, so that each retry does not rewrite the service.
      this.#failure ||= `failed to copy to node ${nodeName(target)}: ${messageOf(error).slice(0, 300)}`
    }
    this.#target = undefined
  }
}

const idsOf = (holders: readonly ContentHolder[]): string[] => holders.map(({ nodeId }) => nodeId)

const backoffMs = (tries: number): number =>
  tries === 0 ? 0 : Math.min(RECHECK_MS, RETRY_MS * 2 ** (tries - 1))
