// Replaces a task's bundle mounts with bind mounts of the unpacked files.
import { posix } from 'node:path'
import { make } from '../../proto/codec.ts'
import { type Mount, MountType, type Task, v1 } from '../../proto/index.ts'
import { StatusError } from '../../runtime/errors.ts'
import type { HostPaths } from '../../runtime/host-paths.ts'
import { fileTarget, isBelow } from '../../services/project/carried-files.ts'
import { stacksOfLabels } from '../../services/project/compose-project.ts'
import { normalPath } from '../../services/data/host-path.ts'
import { FILE_LABEL } from '../../services/project/project-path.ts'
import type { BundleMountPoint } from './unpack.ts'
import type { UnpackedBundles } from './unpacked.ts'

export interface BundleMountDeps {
  readonly unpacked?: UnpackedBundles | undefined
  readonly hostPaths: Pick<HostPaths, 'kind'>
}

export async function withUnpackedBundles(
  { unpacked, hostPaths }: BundleMountDeps,
  task: Task,
  mounts: readonly Mount[],
  signal: AbortSignal,
): Promise<readonly Mount[]> {
  const bundles = mounts.filter(({ bundle }) => bundle !== '')
  if (bundles.length === 0) return mounts
  if (!unpacked) throw new StatusError('Unimplemented', 'this node cannot store project files')
  const { configs = [], secrets = [], usernsMode = '' } = task.spec?.container ?? {}
  const stack = stacksOfLabels(task.serviceLabels)[0] ?? task.serviceName
  const targets: BundleMountPoint[] = [
    ...configs.map(({ file }) => fileTarget('config', file)),
    ...secrets.map(({ file }) => fileTarget('secret', file)),
  ].map(path => ({ path, isFile: true }))
  for (const mount of mounts)
    if (mount.bundle === '' && bundles.some(({ target }) => isInside(mount.target, target)))
      targets.push({ path: mount.target, isFile: await isFileMount(mount, hostPaths) })
  const binds = new Map<Mount, Mount>()
  // Inner bundles come first, because an outer bundle needs to know whether they are files.
  for (const mount of bundles.toSorted((a, b) => b.target.length - a.target.length)) {
    const { target, readOnly, bundle: hash } = mount
    const mountPoints = targets
      .filter(({ path }) => isInside(path, target))
      .map(point => ({ ...point, path: posix.relative(target, point.path) }))
    const copyId = readOnly ? '' : `${task.id} ${target}`
    const request = { stack, hash, usernsMode, mountPoints, copyId }
    const { path: source, isFile } = await unpacked.provide(task.id, request, signal)
    targets.push({ path: target, isFile })
    binds.set(mount, make(v1.Mount, { type: MountType.BIND, source, target, readOnly }))
  }
  return mounts.map(mount => binds.get(mount) ?? mount)
}

async function isFileMount(mount: Mount, hostPaths: Pick<HostPaths, 'kind'>): Promise<boolean> {
  if (mount.type === MountType.BIND) return (await hostPaths.kind(mount.source)) !== 'directory'
  return FILE_LABEL in mount.volumeLabels
}

const isInside = (path: string, dir: string): boolean => isBelow(normalPath(path), normalPath(dir))
