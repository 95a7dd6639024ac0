// Keeps the tasks and data of services that 0.2 stored when they are deployed again. 0.2 uploaded
// only a directory's regular files, and recorded no path locations. Converting such a service
// would replace its tasks.
import { make } from '../../../../proto/codec.ts'
import {
  type LocatePathsRequest,
  MountType,
  type PathLocation,
  type ProjectPath,
  type Service,
  type ServiceSpec,
  v1,
} from '../../../../proto/index.ts'
import {
  hasCarriedFileFields,
  mountsNeedingEntries,
  withoutEntries,
} from '../../../../services/project/carried-files.ts'
import { replacesTasks } from '../../../../services/spec/diff.ts'
import { admitServiceUpdate } from '../../admission/service.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { currentMountSource, isWritten } from './usage.ts'

/**
 * Like admitServiceUpdate(), but if the service was stored without entries for its mounted
 * directories, avoids restarting it just to add entries that it does not need.
 */
export const updatedWithoutRestart: typeof admitServiceUpdate = (tx, service, requested, how) => {
  const before = service.spec
  const mayOmit =
    before !== null &&
    hasCarriedFileFields(requested) &&
    !hasCarriedFileFields(before) &&
    mountsNeedingEntries(requested).length === 0
  if (mayOmit) {
    const next: Service | undefined = admitServiceUpdate(
      tx,
      service,
      withoutEntries(requested),
      how,
    )
    if (!next?.spec || !replacesTasks(before, next.spec)) return next
  }
  return admitServiceUpdate(tx, service, requested, how)
}

/** Keeps a mount's stored `bindCreateSource`, because a difference would replace the tasks. */
export function withCreatedSources(spec: ServiceSpec, stored: ServiceSpec | null): ServiceSpec {
  const container = spec.task?.container
  if (!spec.task || !container) return spec
  const mounts = container.mounts.map(mount => {
    if (mount.type !== MountType.BIND || mount.bindMustExist) return mount
    const wasSet = stored?.task?.container?.mounts.some(
      ({ source, target, bindCreateSource }) =>
        bindCreateSource && source === mount.source && target === mount.target,
    )
    return wasSet ? { ...mount, bindCreateSource: true } : mount
  })
  return { ...spec, task: { ...spec.task, container: { ...container, mounts } } }
}

/** 0.2 mounted the client's absolute path on whichever node ran the task. */
export function legacyLocation(
  tx: ReadTx,
  request: LocatePathsRequest,
  given: ProjectPath,
): PathLocation | undefined {
  const path = currentMountSource(tx, request.stack?.name ?? '', given)
  if (path === undefined) return undefined
  if (path !== given.source && given.hasContent && !isWritten(request.paths, given))
    return undefined
  const copies = tx.get('path', path)?.copies ?? []
  if (copies.some(({ projectPaths }) => projectPaths.length > 0)) return undefined
  const present = copies.filter(({ state }) => state !== v1.PathCopy.State.MISSING)
  const used = present.filter(({ users }) => users.length > 0)
  const [only, ...others] = used.length > 0 ? used : present
  if (!only) return undefined
  return make(v1.PathLocation, {
    name: given.name,
    path,
    nodeId: others.length === 0 ? only.nodeId : '',
  })
}
