// Earlier revisions name a directory by the path that it had then. If the user has since moved the
// project, a rollback must mount the new path, because the old one would be created empty.
import { type Mount, MountType, type ServiceSpec } from '../../../../proto/index.ts'
import { STACK_LABEL } from '../../../../services/compose/stack.ts'
import { isWithin, normalPath } from '../../../../services/data/host-path.ts'
import { specName } from '../../../../services/kinds/object-names.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { directoriesOf } from './mounts.ts'

/** Updates the bind mounts of an earlier spec. Returns the same object if nothing changes. */
export function withRelocatedPaths(tx: ReadTx, spec: ServiceSpec): ServiceSpec {
  const container = spec.task?.container
  if (!spec.task || !container?.mounts.some(({ type }) => type === MountType.BIND)) return spec
  const stack = spec.annotations?.labels[STACK_LABEL]
  const directories = directoriesOf(tx, stack).flatMap(({ directory }) => directory ?? [])
  const current = tx.byName('service', specName(spec))[0]?.spec?.task?.container?.mounts ?? []
  const relocated = (mount: Mount): Mount => {
    const source = normalPath(mount.source)
    const isInUse =
      directories.some(({ path }) => isWithin(source, path)) ||
      current.some(each => each.source === mount.source && each.target === mount.target)
    if (mount.type !== MountType.BIND || isInUse) return mount
    for (const { path, formerPaths } of directories) {
      const former = formerPaths.findLast(each => isWithin(source, each))
      if (former) return { ...mount, source: path + source.slice(former.length) }
    }
    return mount
  }
  const mounts = container.mounts.map(relocated)
  if (mounts.every((mount, index) => mount === container.mounts[index])) return spec
  return { ...spec, task: { ...spec.task, container: { ...container, mounts } } }
}
