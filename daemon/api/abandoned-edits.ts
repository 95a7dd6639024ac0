// Finds the container edits whose manager has exited, or whose user's session has ended.
// @see docs/design/console.md#replacing-a-container
import type { StandaloneContainer } from '../../proto/index.ts'
import { messageOf } from '../../runtime/errors.ts'
import { Loop, type LoopContext } from '../../runtime/loop.ts'

const CHECK_MS = 5_000
const ABANDONED_MS = 15_000

export interface AbandonedEditDeps extends LoopContext {
  /** Returns none unless this node is the leader. */
  containers(): readonly StandaloneContainer[]
  recover(containerId: string): Promise<void>
}

export function watchAbandonedEdits(deps: AbandonedEditDeps): Loop {
  const { clock, log } = deps
  /** When each edit's current step was first seen, on the monotonic clock. */
  let seen = new Map<string, number>()
  const recovering = new Set<string>()
  const pass = async (): Promise<void> => {
    const before = seen
    seen = new Map()
    for (const { id, edit } of deps.containers()) {
      if (!edit || recovering.has(id)) continue
      const key = `${id} ${edit.holder} ${edit.steps}`
      const sinceMs = before.get(key) ?? clock.monotonic()
      seen.set(key, sinceMs)
      const dueInMs = sinceMs + ABANDONED_MS - clock.monotonic()
      if (dueInMs > 0) {
        loop.triggerIn(dueInMs)
        continue
      }
      recovering.add(id)
      deps
        .recover(id)
        .finally(() => recovering.delete(id))
        .catch((error: unknown) =>
          log.warn('failed to recover a container edit', {
            name: edit.name,
            error: messageOf(error),
          }),
        )
    }
  }
  const loop = new Loop({ ...deps, name: 'abandoned edits', tickMs: CHECK_MS, pass })
  loop.trigger()
  return loop
}
