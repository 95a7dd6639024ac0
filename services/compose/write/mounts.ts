// Builds the `volumes:` and `tmpfs:` sections of an exported service.
import { type Mount, MountType } from '../../../proto/index.ts'
import { MOUNT_TYPES } from '../../kinds/enum-names.ts'
import { volumeName } from '../x-skein/volumes.ts'
import type { ComposeKeyMap } from './names.ts'
import { explicit, octal, type ComposeMapping } from './values.ts'

export function mountKeys(mounts: readonly Mount[], names: ComposeKeyMap): ComposeMapping {
  // Only the `tmpfs:` key can express kernel mount options, and its entries are parsed after those
  // of `volumes:`.
  const first = mounts.findIndex(({ tmpfsOptions }) => tmpfsOptions.length > 0)
  const isShort = ({ type }: Mount, index: number): boolean =>
    type === MountType.TMPFS && first !== -1 && index >= first
  return {
    volumes: mounts.filter((mount, i) => !isShort(mount, i)).map(mount => longForm(mount, names)),
    tmpfs: mounts.filter(isShort).map(tmpfsLine),
  }
}

function longForm(mount: Mount, names: ComposeKeyMap): ComposeMapping {
  const { type, source, target } = mount
  return {
    type: MOUNT_TYPES[type],
    source: type === MountType.VOLUME ? names.key(volumeName(mount)) : source,
    target,
    read_only: mount.readOnly,
    consistency: mount.consistency,
    bind: {
      propagation: mount.bindPropagation,
      create_host_path: mount.bindMustExist ? explicit(false) : mount.bindCreateSource,
      recursive: recursion(mount),
    },
    volume: { nocopy: mount.volumeNoCopy, subpath: mount.volumeSubpath },
    tmpfs: { size: mount.tmpfsSizeBytes || undefined, mode: octal(mount.tmpfsMode) },
    image: { subpath: mount.imageSubpath },
  }
}

function recursion(mount: Mount): string | undefined {
  if (mount.bindNonRecursive) return 'disabled'
  if (mount.bindReadOnlyNonRecursive) return 'writable'
  return mount.bindReadOnlyForceRecursive ? 'readonly' : undefined
}

function tmpfsLine({ target, readOnly, tmpfsSizeBytes, tmpfsMode, tmpfsOptions }: Mount): string {
  const options = [
    ...(readOnly ? ['ro'] : []),
    ...(tmpfsSizeBytes === 0 ? [] : [`size=${tmpfsSizeBytes}`]),
    ...(tmpfsMode === 0 ? [] : [`mode=${tmpfsMode.toString(8).padStart(3, '0')}`]),
    ...tmpfsOptions,
  ]
  return options.length === 0 ? target : `${target}:${options.join()}`
}
