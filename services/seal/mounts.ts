// A copy mounts only its own volumes, and nothing of the host but its time zone.
import { type DirectoryEntry, type Mount, MountType } from '../../proto/index.ts'
import { ANONYMOUS_LABEL } from '../compose/stack.ts'
import { normalPath } from '../data/host-path.ts'
import { isTimeZoneMount } from '../data/time-zone.ts'
import { type DriverSettings, driverName, settingsOf } from '../data/volume-driver.ts'
import { PLAIN_MAP, plain } from '../permissions/field.ts'
import { SEALED_LABELS } from './labels.ts'
import { fields, items, type MessageRule, type SealContext } from './rule.ts'

const MOUNT_FIELDS = fields<Mount>({
  // sealedBind() and sealedVolume() check these together.
  ...plain('type source readOnly volumeDriver bindVolume'),
  ...plain('bindPropagation bindCreateSource bindReadOnlyNonRecursive'),
  volumeOptions: PLAIN_MAP,
  ...plain('target consistency bindMustExist bindNonRecursive bindReadOnlyForceRecursive'),
  ...plain('volumeNoCopy volumeLocality volumeSubpath volumeCreateSubpath volumeExclusive'),
  ...plain('volumeShared tmpfsSizeBytes tmpfsMode tmpfsOptions bundle'),
  ...plain('imageSubpath imageId imageContent imageDigest'),
  entries: items(fields<DirectoryEntry>(plain('path uid gid mode linkTarget isFile'))),
  volumeLabels: SEALED_LABELS,
})

const BY_TYPE: Readonly<Record<MountType, MessageRule<Mount>['seal']>> = {
  [MountType.BIND]: sealedBind,
  [MountType.VOLUME]: sealedVolume,
  [MountType.TMPFS]: mount => mount,
  [MountType.IMAGE]: mount => mount,
  [MountType.NPIPE]: rejected('the named pipe'),
  [MountType.CLUSTER_VOLUME]: rejected('the cluster volume'),
}

export const SEALED_MOUNT: MessageRule<Mount> = {
  seal: (mount, context) => MOUNT_FIELDS.seal(BY_TYPE[mount.type](mount, context), context),
}

/** Describes the settings that put a volume's data outside the engine, if it has any. */
export function outsideStorage(settings: DriverSettings): string | undefined {
  const { type = '', device = '', o: flags = '' } = settings.options
  if (driverName(settings) !== 'local') return `driver ${settings.driver}`
  if (Object.keys(settings.options).length === 0) return undefined
  if (type === 'tmpfs' && !/\br?bind\b/.test(flags)) return undefined
  // The options may contain a password.
  return device.startsWith('/') && !device.startsWith('//')
    ? `device ${device}`
    : `${type || 'driver'} options`
}

function sealedVolume(mount: Mount, context: SealContext): Mount {
  const storage = outsideStorage(settingsOf(mount))
  if (storage) {
    context.reject(`the volume ${mount.source || `at ${mount.target}`} (${storage})`)
    return mount
  }
  if (mount.source === '') return mount
  const keeper = mount.volumeLabels[ANONYMOUS_LABEL]
  const renamed = keeper && { [ANONYMOUS_LABEL]: context.service(keeper) ?? keeper }
  return {
    ...mount,
    source: context.volume(mount),
    volumeLabels: { ...mount.volumeLabels, ...renamed },
  }
}

/** A read-only mount does not prevent connections to a socket, and any path may become one. */
function sealedBind(mount: Mount, context: SealContext): Mount {
  // Many files omit `:ro` here, although nothing writes to the time zone.
  const readOnly = { ...mount, readOnly: true, bindVolume: '' }
  if (isTimeZoneMount(readOnly)) return readOnly
  context.reject(`the host path ${normalPath(mount.source)}`)
  return mount
}

function rejected(kind: string): MessageRule<Mount>['seal'] {
  return (mount, context) => {
    context.reject(`${kind} ${mount.source}`)
    return mount
  }
}
