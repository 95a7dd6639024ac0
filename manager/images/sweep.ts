import pLimit from 'p-limit'
import { messageOf } from '../../runtime/errors.ts'
import type { Log } from '../../runtime/log.ts'
import { BUNDLE_GRACE_MS } from '../../services/project/bundle-transfer.ts'
import { nodesWithEngine } from '../nodes/engines/engine-query.ts'
import { listBundles, removeBundle } from './bundles.ts'
import { type ContentDeps, SEARCH_WIDTH } from './content.ts'
import { contentNeeds } from './needs.ts'

const LIST_MS = 60_000

export interface BundleSweepDeps extends ContentDeps {
  readonly log: Log
  /** Resolves when the store has applied all changes committed so far. */
  current(): Promise<unknown>
}

/**
 * Removes the bundles that nothing has referred to for the grace period. Images are removed by each
 * node's collector instead.
 * @param unneeded the result of the previous sweep
 * @returns when each unneeded bundle was first found (monotonic ms), by key
 */
export async function sweepBundles(
  deps: BundleSweepDeps,
  unneeded: ReadonlyMap<string, number>,
  signal: AbortSignal,
): Promise<ReadonlyMap<string, number>> {
  const { store, clock, log } = deps
  const limit = pLimit(SEARCH_WIDTH)
  const holders = new Map<string, Set<string>>()
  await limit.map(store.view(nodesWithEngine), async ({ id }) => {
    for (const { key } of await listBundles(deps, id, '', LIST_MS).catch(() => []))
      holders.getOrInsertComputed(key, () => new Set()).add(id)
  })
  const needs = store.view(contentNeeds)
  const found = new Map<string, number>()
  for (const [key, nodeIds] of holders) {
    if (needs.has(key)) continue
    const sinceMs = unneeded.get(key) ?? clock.monotonic()
    found.set(key, sinceMs)
    if (clock.monotonic() - sinceMs < BUNDLE_GRACE_MS) continue
    // A manager that has lost its leadership without noticing may not have the newest revisions.
    await deps.current()
    if (store.view(contentNeeds).has(key)) continue
    signal.throwIfAborted()
    await limit.map([...nodeIds], node =>
      removeBundle(deps, node, key, signal).catch((error: unknown) =>
        log.warn('failed to remove unused project files', { node, error: messageOf(error) }),
      ),
    )
  }
  return found
}
