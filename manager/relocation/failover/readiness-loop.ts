import type { Volume } from '../../../proto/index.ts'
import { holdsResources } from '../../../services/task/task.ts'
import type { LeaderLoop, LoopDeps } from '../../controller/loop.ts'
import { Reconciler } from '../../controller/reconciler.ts'
import type { LoopWriter } from '../../controller/writer.ts'
import type { StoreChange } from '../../state/store/types.ts'
import { failoverReadiness } from './readiness.ts'

const DEBOUNCE_MS = 3_000
/** An evaluation reads every task, so the loop pauses for this multiple of the time that it took. */
const PAUSE_FACTOR = 50
const PAUSE_MAX_MS = 60_000
const INPUTS: ReadonlySet<string> = new Set(['node', 'service', 'path', 'network'])

/** Keeps `Volume.failoverProblem` up to date. Evaluates nothing unless a volume has a policy. */
export function failoverEvaluator(deps: LoopDeps): LeaderLoop {
  const { store, clock } = deps
  let isActive = false
  let pausedUntilMs = -Infinity

  const notice = (change: StoreChange): boolean => {
    if (change.kind === 'volume') return isTracked(change.before) || isTracked(change.after)
    if (!isActive) return false
    if (change.kind !== 'task') return INPUTS.has(change.kind)
    const { before, after } = change
    if (!before || !after) return true
    return before.nodeId !== after.nodeId || holdsResources(before) !== holdsResources(after)
  }

  const pass = async (writer: LoopWriter): Promise<number | undefined> => {
    const [nowMs, beganMs] = [clock.now(), clock.monotonic()]
    if (beganMs < pausedUntilMs) return nowMs + pausedUntilMs - beganMs
    const volumes = store.view(tx => tx.list('volume').filter(isTracked))
    isActive = volumes.length > 0
    if (!isActive) return undefined
    const options = { nowMs, oneSuffices: deps.oneSuffices ?? false }
    const withPolicy = volumes.filter(({ failover }) => failover)
    const { problems, expiresMs } = store.view(tx => failoverReadiness(tx, withPolicy, options))
    pausedUntilMs = beganMs + Math.min(PAUSE_MAX_MS, PAUSE_FACTOR * (clock.monotonic() - beganMs))
    for (const { id, failover, failoverProblem: stored } of volumes) {
      const problem = failover ? (problems.get(id) ?? stored) : undefined
      if (problem === stored) continue
      await writer.one({ kind: 'volume', id }, tx => {
        const volume = tx.get('volume', id)
        if (volume) tx.update('volume', withProblem(volume, problem))
      })
    }
    return expiresMs === Infinity ? undefined : Math.max(expiresMs, nowMs + DEBOUNCE_MS)
  }

  return new Reconciler(deps, { name: 'failover-readiness', debounceMs: DEBOUNCE_MS, notice, pass })
}

function isTracked(volume: Volume | undefined): boolean {
  return Boolean(volume?.failover) || volume?.failoverProblem !== undefined
}

function withProblem(volume: Volume, problem: string | undefined): Volume {
  if (problem !== undefined) return { ...volume, failoverProblem: problem }
  const cleared = { ...volume }
  delete cleared.failoverProblem
  return cleared
}
