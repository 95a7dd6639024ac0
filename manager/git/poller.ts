// Finds the newest commit of each link's branch. A poll that finds nothing new writes nothing.
import { hash } from 'node:crypto'
import type { GitLink } from '../../proto/index.ts'
import { equal } from '../../runtime/equal.ts'
import type { LoopDeps } from '../controller/loop.ts'
import {
  type LeaderOperation,
  type OperationOutcome,
  type OperationPlan,
  OperationRunner,
} from '../controller/operations.ts'
import type { Tx } from '../state/store/types.ts'
import { withCheckError } from './attempt.ts'
import { willFetch, withRequestedHead } from './decide.ts'
import { remoteOf } from './remote.ts'
import type { GitHeads, GitRunner } from './runner.ts'

/** The least time between two polls of a repository, however many webhooks arrive. */
const GAP_MS = 500

interface PollRecord {
  /** Monotonic. */
  readonly startedMs: number
  readonly checkedAtMs: number
  readonly isRequested: boolean
}

const NEVER: PollRecord = { startedMs: -Infinity, checkedAtMs: 0, isRequested: false }

export class GitPoller {
  readonly loop: OperationRunner<GitHeads>
  readonly #deps: LoopDeps & { readonly git: GitRunner }
  /** By link ID. */
  readonly #polls = new Map<string, PollRecord>()

  constructor(deps: LoopDeps & { readonly git: GitRunner }) {
    this.#deps = deps
    this.loop = new OperationRunner(deps, {
      name: 'git-polls',
      resource: 'git_polls',
      notice: ({ kind }) => kind === 'link',
      plan: async () => this.#plan(),
    })
  }

  request(id: string): void {
    this.#note(id, { isRequested: true })
    this.loop.trigger()
  }

  checkedAtMs(id: string): number {
    return this.#polls.get(id)?.checkedAtMs ?? 0
  }

  #note(id: string, change: Partial<PollRecord>): void {
    this.#polls.set(id, { ...(this.#polls.get(id) ?? NEVER), ...change })
  }

  #plan(): OperationPlan<GitHeads> {
    const { store, clock } = this.#deps
    const links = store.view(tx => tx.list('link'))
    const ids = new Set(links.map(({ id }) => id))
    for (const id of this.#polls.keys()) if (!ids.has(id)) this.#polls.delete(id)
    const groups = [...Map.groupBy(links, keyOf)]
      .map(([key, group]) => ({ key, group, dueMs: Math.min(...group.map(l => this.#dueMs(l))) }))
      .toSorted((a, b) => a.dueMs - b.dueMs || 0)
    const nowMs = clock.monotonic()
    const operations = groups.flatMap(
      ({ key, group, dueMs }) =>
        this.loop.active(key) ?? (dueMs <= nowMs ? this.#operation(key, group) : []),
    )
    const next = groups.find(({ dueMs }) => dueMs > nowMs)
    return { operations, dueMs: next && clock.now() + Math.ceil(next.dueMs - nowMs) }
  }

  #dueMs({ id, spec }: GitLink): number {
    const { startedMs, isRequested } = this.#polls.get(id) ?? NEVER
    return startedMs + (isRequested ? GAP_MS : (spec?.everyMs ?? 0))
  }

  #operation(key: string, links: readonly GitLink[]): LeaderOperation<GitHeads> {
    const { clock, git } = this.#deps
    const first = links[0] as GitLink
    const branches = [...new Set(links.map(({ spec }) => spec?.branch ?? ''))]
    return {
      key,
      subject: { kind: 'link', id: first.id },
      run: async ({ signal }) => {
        const startedMs = clock.monotonic()
        for (const { id } of links) this.#note(id, { startedMs, isRequested: false })
        // Makes the loop schedule the next poll.
        this.loop.trigger()
        try {
          return await git.heads(remoteOf(first), branches, signal)
        } finally {
          for (const { id } of links) this.#note(id, { checkedAtMs: clock.now() })
        }
      },
      store: (tx, outcome) => {
        for (const link of links) storePoll(tx, link, outcome, clock.now())
        return true
      },
    }
  }
}

/** Links with the same repository and credentials share a poll. */
function keyOf(link: GitLink): string {
  return hash('sha256', JSON.stringify(remoteOf(link)))
}

function storePoll(
  tx: Tx,
  polled: GitLink,
  outcome: OperationOutcome<GitHeads>,
  nowMs: number,
): void {
  const link = tx.get('link', polled.id)
  if (link?.generation !== polled.generation) return
  const branch = link.spec?.branch ?? ''
  const head = 'result' in outcome ? outcome.result.get(branch) : undefined
  const missing = branch === '' ? 'the repository has no commits' : `branch ${branch} not found`
  const error = 'error' in outcome ? outcome.error.message : head ? '' : missing
  // A failed poll does not show which pushes came before a requested commit.
  const seen = head === undefined ? link : withRequestedHead({ ...link, head })
  // A fetch can fail where a poll succeeds, so the pending fetch decides about the error.
  const next = error === '' && willFetch(seen) ? seen : withCheckError(seen, error, nowMs)
  const isNews = link.checkError === '' || error === '' || !willFetch(link)
  const stored = isNews ? next : seen
  if (!equal(stored, link)) tx.update('link', stored)
}
