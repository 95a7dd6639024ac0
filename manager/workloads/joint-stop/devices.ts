// Looks for new bind devices on the nodes before a joint stop. Whether a share can be mounted is
// known only when a task starts.
import type { Service, TaskSpec } from '../../../proto/index.ts'
import { nodeNameOf } from '../../../services/kinds/object-names.ts'
import { nodeMatches } from '../../../services/task/constraints.ts'
import { bindDevice } from '../../../services/data/volume-driver.ts'
import type { PathSurvey } from '../../data/paths/surveyed.ts'
import { declaredMounts, recreatedVolumes } from '../../data/volumes/driver-options.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { type JointStop, oldTasks } from './find.ts'

/** A directory that a service's next task on a node mounts, and its old task does not. */
export interface NewDevice {
  readonly service: Service
  readonly volume: string
  readonly path: string
  readonly nodeId: string
}

export function newDevices(tx: ReadTx, stop: JointStop): readonly NewDevice[] {
  return stop.services.flatMap(service => {
    const recreated = recreatedVolumes(tx, service.spec?.task)
    const wanted = devicesOf(service.spec?.task).filter(({ volume }) => recreated.includes(volume))
    return oldTasks(tx, stop, service).flatMap(({ nodeId, spec }) => {
      const node = tx.get('node', nodeId)
      if (!node || !nodeMatches(service, node)) return []
      return wanted
        .filter(({ path }) => !devicesOf(spec).some(had => had.path === path))
        .map(device => ({ ...device, service, nodeId }))
    })
  })
}

/** A node that has not responded may have the device. */
export function isMissing({ nodeId, path }: NewDevice, { states }: PathSurvey): boolean {
  return states.get(nodeId)?.has(path) === false
}

export function missingDeviceText(tx: ReadTx, { path, volume, nodeId }: NewDevice): string {
  return `the device ${path} of volume ${volume} does not exist on ${nodeNameOf(tx, nodeId)}, so no task was stopped`
}

function devicesOf(
  spec: TaskSpec | null | undefined,
): readonly Pick<NewDevice, 'volume' | 'path'>[] {
  return declaredMounts(spec).flatMap(({ source, volumeOptions }) => {
    const path = bindDevice(volumeOptions)
    return path === undefined ? [] : { volume: source, path }
  })
}
