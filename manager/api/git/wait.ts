// What a Git link's deploy is waiting for.
import { type GitLink, GitState, type Wait, WaitReason } from '../../../proto/index.ts'
import { nameOf } from '../../../services/model/object-names.ts'
import { isRoutine, waitOf } from '../../../services/model/wait.ts'
import { serviceWaits } from '../../../services/status/waits.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { servicesOf } from '../../workloads/stack/history.ts'

/** @param migrating the service that may be migrating data, if the next attempt waits for one */
export function linkWait(
  tx: ReadTx,
  link: GitLink,
  migrating: string | undefined,
  nowMs: number,
): Wait | undefined {
  const stack = nameOf(link)
  if (migrating)
    return waitOf(WaitReason.WAIT_GIT_MIGRATION, { subject: migrating, service: stack })
  const { state, message: detail } = link.attempt ?? {}
  if (detail && state === GitState.GIT_AWAITING_IMAGE)
    return waitOf(WaitReason.WAIT_GIT_IMAGE, { subject: stack, detail })
  if (detail && state === GitState.GIT_DEPLOYING)
    return waitOf(WaitReason.WAIT_GIT_RETRY, { subject: stack, detail })
  if (state !== GitState.GIT_ROLLING_OUT) return undefined
  const nodes = { get: (id: string) => tx.get('node', id) }
  const waits = servicesOf(tx, stack).flatMap(service =>
    serviceWaits(service, tx.tasksOfService(service.id), nodes, nowMs),
  )
  return waits.find(wait => !isRoutine(wait)) ?? waits[0]
}
