// Finds out how a stack's services use a project path.
import type { ProjectPath } from '../../../../proto/index.ts'
import { claimsOfSpec } from '../../../../services/data/claims.ts'
import { pathsOfService } from '../../../../services/data/selections.ts'
import { pathsOverlap } from '../../../../services/data/host-path.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { stackOf } from '../model/labels.ts'

/** Returns the source of the deployed service's bind mount that corresponds to the project path. */
export function currentMountSource(
  tx: ReadTx,
  stack: string,
  { name, source, mounts }: ProjectPath,
): string | undefined {
  const ending = name.replace(/^[./]*\/|^\.+$/, '/')
  for (const { service: serviceName, target } of mounts) {
    const service = tx.byName('service', serviceName).find(each => stackOf(each) === stack)
    const path = claimsOfSpec(service?.spec?.task).find(
      ({ mount }) => mount.target === target,
    )?.path
    if (!pathsOfService(service?.spec).some(bound => bound.path === path)) continue
    if (path === source || ending === '/' || path?.endsWith(ending)) return path
  }
  return undefined
}

/** Whether a service writes to the path, to a directory above it, or to a path below it. */
export function isWritten(paths: readonly ProjectPath[], { source }: ProjectPath): boolean {
  return paths.some(
    other => pathsOverlap(other.source, source) && other.mounts.some(({ readOnly }) => !readOnly),
  )
}
