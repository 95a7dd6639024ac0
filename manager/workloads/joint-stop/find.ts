// Finds the services whose tasks have to stop together, because they all use a network or a volume
// that can be created again only once nothing uses it.
// @see docs/design/replacement.md#joint-stops
import { RolloutStage, type Service, type Task } from '../../../proto/index.ts'
import { addTo, memoized } from '../../../runtime/collections.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { rolloutOf } from '../../../services/release/rollout-record.ts'
import { isRolloutHeld } from '../../../services/release/rollout.ts'
import { createdAtMs, isRunnable } from '../../../services/task/task.ts'
import { servicesByNetwork } from '../../allocator/replaced-networks.ts'
import { outdatedVolume, recreatedVolumes } from '../../data/volumes/driver-options.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { type NetworkMove, networkMoves, servicesOn, uses } from '../networks/moves.ts'

export interface JointStop {
  /** For users, such as "network shop_default". */
  readonly subject: string
  /** The services that use the old or the new network or volume. */
  readonly services: readonly Service[]
  readonly move?: NetworkMove
  /** Whether the task has the old network or volume. It may have stopped already. */
  isOld(task: Task): boolean
}

export function jointStops(tx: ReadTx): readonly JointStop[] {
  return [...networkStops(tx), ...volumeStops(tx)]
}

export function oldTasks(tx: ReadTx, stop: JointStop, { id }: Service): readonly Task[] {
  return tx.tasksOfService(id).filter(task => isRunnable(task) && stop.isOld(task))
}

/** Once the interruption has begun, any further wait would only prolong it. */
export function hasBegun(tx: ReadTx, stop: JointStop): boolean {
  return stop.services.some(service => suspensions(tx, service).some(task => stop.isOld(task)))
}

export const hasRecreatedVolumes = memoized(
  (volumes: readonly { readonly isRecreated?: boolean | undefined }[]): boolean =>
    volumes.some(({ isRecreated }) => isRecreated),
)

function networkStops(tx: ReadTx): readonly JointStop[] {
  return networkMoves(tx)
    .filter(({ stopsTogether }) => stopsTogether)
    .map(move => {
      const joining = servicesByNetwork(tx.list('service')).get(move.successor.id) ?? []
      return {
        subject: `network ${nameOf(move.successor)}`,
        services: [...new Set([...servicesOn(tx, move.old), ...joining])],
        move,
        isOld: task => uses(task, move.old),
      }
    })
}

function volumeStops(tx: ReadTx): readonly JointStop[] {
  if (!hasRecreatedVolumes(tx.list('volume'))) return []
  const users = new Map<string, Service[]>()
  for (const service of tx.list('service').filter(({ oneOff }) => !oneOff))
    for (const name of new Set(recreatedVolumes(tx, service.spec?.task)))
      addTo(users, name, service)
  return [...users]
    .map(([name, services]) => volumeStop(tx, name, services))
    .filter(stop => stop.services.some(service => oldTasks(tx, stop, service).length > 0))
}

function volumeStop(tx: ReadTx, name: string, services: readonly Service[]): JointStop {
  const byId = new Map(
    services.map(service => {
      const times = suspensions(tx, service).map(({ leaving }) => leaving?.sinceMs ?? 0)
      const stoppedAtMs = times.reduce((a, b) => Math.min(a, b), Infinity)
      return [service.id, { spec: service.spec?.task, stoppedAtMs }]
    }),
  )
  const isOld = (task: Task): boolean => {
    const { spec, stoppedAtMs = 0 } = byId.get(task.serviceId) ?? {}
    // A task that got the old options after the stop is a return to the working revision.
    return createdAtMs(task) <= stoppedAtMs && outdatedVolume(task.spec, spec, [name]) !== undefined
  }
  return { subject: `volume ${name}`, services, isOld }
}

/** Returns the tasks that have been suspended since the service's latest change. */
function suspensions(tx: ReadTx, service: Service): readonly Task[] {
  const { stage, startedAtMs, updateStartedAtMs } = rolloutOf(service)
  if (stage === RolloutStage.STAGE_IDLE) return []
  const sinceMs = isRolloutHeld(service) ? startedAtMs : updateStartedAtMs
  return tx
    .tasksOfService(service.id)
    .filter(({ leaving }) => leaving?.suspended && leaving.sinceMs >= sinceMs)
}
