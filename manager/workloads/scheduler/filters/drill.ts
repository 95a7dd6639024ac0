import { MountType, type Task } from '../../../../proto/index.ts'
import { disabledInDrill } from '../../../../services/model/drill.ts'
import { isRemote } from '../../../../services/model/volume-driver.ts'
import { containerVolumes, expandedMounts } from '../../../data/volumes/mounted.ts'
import type { ClusterView } from '../cluster-view.ts'
import { type Filter, rejecting } from './filter.ts'

/** A network volume has production's live data, so a drill would be its second writer. */
export function drillFilter(task: Task, view: ClusterView): Filter | undefined {
  if (!view.isDrill) return undefined
  const isShared = volumesOf(task).some(({ name, driver, options }) => {
    const spec = view.volumes.volume(name)?.spec
    return isRemote(driver, options) || (spec && isRemote(spec.driver, spec.options))
  })
  return isShared ? rejecting('drill', disabledInDrill('network volumes').message) : undefined
}

/** A task that mounts a volume only by name is placed on its own, and needs no inputs. */
export function drillInputs(task: Task): string {
  return volumesOf(task).some(({ driver, options }) => isRemote(driver, options)) ? 'remote' : ''
}

function volumesOf(task: Task) {
  if (task.engine) return containerVolumes(task.engine.config)
  return expandedMounts(task)
    .filter(({ type }) => type === MountType.VOLUME)
    .map(mount => ({
      name: mount.source,
      driver: mount.volumeDriver,
      options: mount.volumeOptions,
    }))
}
