// Distinguishes the mounts of temporary files from a project's data in a temporary directory.
import { type HostPath, type Mount, MountType } from '../../proto/index.ts'
import { isVolatile, normalPath } from './host-path.ts'
import { projectKey } from '../project/project-path.ts'

interface PathRecords {
  get(kind: 'path', id: string): HostPath | undefined
}

/**
 * Whether the mount is a bind mount of temporary files, which plans, events and backup reports
 * ignore. A stack's relative path is data wherever the project directory is.
 */
export function isScratchMount(
  records: PathRecords,
  stack: string | undefined,
  { type, source, bindVolume }: Mount,
): boolean {
  const path = normalPath(source)
  if (type !== MountType.BIND || bindVolume !== '' || !isVolatile(path)) return false
  if (!stack) return true
  // Some relative paths have no volume, such as those of a global service.
  const prefix = projectKey(stack, '')
  const copies = records.get('path', path)?.copies ?? []
  return !copies.some(({ projectPaths }) => projectPaths.some(key => key.startsWith(prefix)))
}
