import { make } from '../../../../proto/codec.ts'
import { NodeState, type SeedReport, type Volume, v1 } from '../../../../proto/index.ts'
import { StatusError, toStatusError } from '../../../../runtime/errors.ts'
import { newId } from '../../../../runtime/random.ts'
import { nodeName } from '../../../../services/kinds/object-names.ts'
import { describeFiles, isReverting, keyText, pathKey } from '../../../../services/project/seed.ts'
import { ObjectController, type ObjectOperation } from '../../../controller/controller.ts'
import type { LeaderLoop } from '../../../controller/loop.ts'
import type { OperationOutcome } from '../../../controller/operations.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { isTransient, type NodeLoopDeps } from '../node-orders.ts'
import { homeNodeIds } from '../restore/state.ts'
import { sendSeedStep } from './step.ts'

const RETRY_MS = 2_000
/** Time limit for one attempt. The next attempt skips the files that are already restored. */
const ATTEMPT_MS = 3_600_000

/** Tells nodes to restore the files of volumes whose stack was rolled back. */
export function seedReverts(deps: NodeLoopDeps): LeaderLoop {
  return new ObjectController(deps, {
    name: 'seed-reverts',
    kind: 'volume',
    select: ({ seed }) => isReverting(seed),
    decide: (_, volume) => ({ operations: [revert(deps, volume)] }),
  })
}

function revert(deps: NodeLoopDeps, { id, seed }: Volume): ObjectOperation<SeedReport> {
  const { store, clock, random } = deps
  const version = seed?.version ?? 0
  return {
    key: `${id}/${version}`,
    async run(context) {
      const step = { stepId: newId(random), version, revert: { toVersion: seed?.revertTo ?? 0 } }
      const endMs = clock.monotonic() + ATTEMPT_MS
      try {
        while (!context.signal.aborted && clock.monotonic() < endMs) {
          const report = await sendSeedStep(deps, id, step)
          if (!report.running) return report
        }
        throw new StatusError('DeadlineExceeded', 'the node did not finish within 1 hour')
      } catch (cause) {
        const error = store.view(tx => obstacle(tx, id)) ?? toStatusError(cause)
        const problem = `waiting to restore the files: ${error.message}`
        await context.write(tx => {
          const now = tx.get('volume', id)
          if (isTransient(error) && now?.seed?.version === version && now.seed.problem !== problem)
            tx.update('volume', { ...now, seed: { ...now.seed, problem } })
        })
        throw error
      }
    },
    // Other errors end the revert, because new tasks wait for it.
    retryInMs: error => (isTransient(error) ? RETRY_MS : undefined),
    store(tx, outcome) {
      const now = tx.get('volume', id)
      if (now?.seed?.version !== version) return false
      const { fileVersions } = now.seed
      const result = {
        version,
        fileVersions,
        restored: now.seed.revertTo ?? 0,
        problem: problemOf(outcome),
        failed: 'error' in outcome,
      }
      tx.update('volume', { ...now, seed: make(v1.SeedHistory, result) })
      return true
    },
  }
}

/** Returns a condition that rejects a deploy, but that a rollback waits out. */
function obstacle(tx: ReadTx, id: string): StatusError | undefined {
  const volume = tx.get('volume', id)
  if (volume?.move) return new StatusError('Unavailable', 'the volume is being moved or restored')
  const node = volume && tx.get('node', homeNodeIds(volume)[0] ?? '')
  if (node?.status?.state !== NodeState.DOWN) return undefined
  return new StatusError('Unavailable', `node ${nodeName(node)} is down`)
}

function problemOf(outcome: OperationOutcome<SeedReport>): string {
  if ('error' in outcome)
    return `the rollback could not restore the files: ${outcome.error.message}`
  const { entries, skipped } = outcome.result
  if (!skipped) return ''
  const files = describeFiles(
    entries.map(({ path }) => keyText(pathKey(path))),
    skipped,
  )
  return `the rollback skipped ${files}, because containers have changed them or files synced with them, or their saved copies are damaged`
}
