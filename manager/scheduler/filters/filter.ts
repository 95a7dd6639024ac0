import type { SchedulerNodeInfo } from '../node-info.ts'

/** A check that can reject nodes for a task. Each filter instance is created for one task. */
export interface Filter {
  readonly name: string
  /** @returns the reason why the node cannot run the task, or undefined if it can */
  check(info: SchedulerNodeInfo): string | undefined
  /** Summarizes why `count` nodes were rejected. */
  explain(count: number): string
  /**
   * True if the rejection reason is the same for all nodes, so that there is no point in listing
   * the nodes.
   */
  readonly everywhere?: boolean
}

/** Creates a filter that rejects all nodes for the same reason, except those in `allowed`. */
export function rejecting(name: string, reason: string, allowed: readonly string[] = []): Filter {
  const ids = new Set(allowed)
  const check: Filter['check'] = ({ node }) => (ids.has(node.id) ? undefined : reason)
  return { name, check, explain: () => reason, everywhere: true }
}

export function passesAll(filters: readonly Filter[], info: SchedulerNodeInfo): boolean {
  return filters.every(filter => filter.check(info) === undefined)
}
