// What a Git link's deploy is waiting for.
import { type GitLink, GitState, type Wait } from '../../../proto/index.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { isRoutine } from '../../../services/wait/wait.ts'
import { serviceWaits } from '../../../services/status/waits.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { retryWait } from '../../../services/git/waits.ts'
import { servicesOf } from '../../revisions/stacks.ts'

export function linkWait(tx: ReadTx, link: GitLink, nowMs: number): Wait | undefined {
  if (link.attempt?.state !== GitState.GIT_ROLLING_OUT) return retryWait(link)
  const nodes = { get: (id: string) => tx.get('node', id) }
  const waits = servicesOf(tx, nameOf(link)).flatMap(service =>
    serviceWaits(service, tx.tasksOfService(service.id), nodes, nowMs),
  )
  return waits.find(wait => !isRoutine(wait)) ?? waits[0]
}
