// The dry runs of a volume's move and restore. They are methods of their own, because a manager
// that did not know a flag would ignore it, and carry out the request.
import type { PlanVolumeResponse, Volume } from '../../../proto/index.ts'
import { REPOSITORY_TIMEOUT_MS } from '../../../proto/timeouts.ts'
import { redact } from '../../../services/kinds/redact.ts'
import { overriding } from '../../access/caller-store.ts'
import type { ControlDeps } from '../deps.ts'
import { inDryRun } from '../stack/dry-run.ts'
import { checkSpace } from './space.ts'

/**
 * @param begin makes the request, with a store that commits no transaction
 * @throws StatusError what the request would throw, or ResourceExhausted if the data does not fit
 */
export async function planVolumeChange(
  deps: ControlDeps,
  begin: (deps: ControlDeps) => Promise<{ readonly warnings: readonly string[] }>,
): Promise<PlanVolumeResponse> {
  const deadlineMs = deps.clock.monotonic() + REPOSITORY_TIMEOUT_MS
  let volumes: readonly Volume[] = []
  const store = overriding(deps.store, {
    update: change =>
      inDryRun(deps.store, tx => {
        const moves = new Map(tx.list('volume').map(({ id, move }) => [id, move?.id]))
        const result = change(tx)
        volumes = tx.list('volume').filter(({ id, move }) => move && move.id !== moves.get(id))
        return result
      }),
  })
  const { warnings } = await begin({ ...deps, store })
  const space = await checkSpace(deps, volumes, Math.max(0, deadlineMs - deps.clock.monotonic()))
  return { volumes: volumes.map(each => redact('volume', each)), warnings: [...warnings, ...space] }
}
