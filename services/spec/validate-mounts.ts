import { type Mount, MountType } from '../../proto/index.ts'
import { isCopyName } from '../data/checkpoint.ts'
import { MOUNT_TYPES } from '../kinds/enum-names.ts'
import { isTemplate } from '../template/parser.ts'
import { type FailValidation, checkKeys, checkTemplated } from './check.ts'
import { isImageReference } from './image.ts'

// Validates mounts against Docker's rules. The rules are checked when the service is created or
// updated, rather than when one of its tasks starts.

const VOLUME_NAME = /^[a-zA-Z0-9][a-zA-Z0-9_.-]*$/
const PROPAGATIONS = ['', 'private', 'rprivate', 'shared', 'rshared', 'slave', 'rslave']
const CONSISTENCIES = ['', 'default', 'consistent', 'cached', 'delegated']

export function validateMounts(mounts: readonly Mount[], path: string, fail: FailValidation): void {
  const targets = new Set<string>()
  for (const [i, mount] of mounts.entries()) {
    const place = `${path}[${i}]`
    validateTarget(mount, place, fail)
    const target = mount.target.replace(/(?<=.)\/+$/, '')
    if (targets.has(target)) fail(`${place}.target`, `duplicate mount point "${mount.target}"`)
    targets.add(target)
    checkTemplated(mount.source, `${place}.source`, fail)
    validateKind(mount, place, fail)
    validateEntries(mount, `${place}.entries`, fail)
    validateBundle(mount, `${place}.bundle`, fail)
    validateBindVolume(mount, `${place}.bindVolume`, fail)
  }
}

function validateTarget({ target }: Mount, place: string, fail: FailValidation): void {
  if (target === '') fail(`${place}.target`, 'is required')
  checkTemplated(target, `${place}.target`, fail)
  if (!target.startsWith('/') && !target.startsWith('{{'))
    fail(`${place}.target`, 'must be an absolute path')
  if (/^\/+$/.test(target)) fail(`${place}.target`, "must not be '/'")
}

function validateKind(mount: Mount, place: string, fail: FailValidation): void {
  switch (mount.type) {
    case MountType.BIND:
      if (mount.source === '') fail(`${place}.source`, 'is required for a bind mount')
      if (!mount.source.startsWith('/') && !mount.source.startsWith('{{'))
        fail(`${place}.source`, 'must be an absolute path for a bind mount')
      break
    case MountType.VOLUME:
      validateVolume(mount, place, fail)
      break
    case MountType.TMPFS:
      if (mount.source !== '') fail(`${place}.source`, 'must not be set for a tmpfs mount')
      if (mount.tmpfsMode > 0o7777) fail(`${place}.tmpfsMode`, 'is not a valid file mode')
      if (mount.tmpfsSizeBytes < 0) fail(`${place}.tmpfsSizeBytes`, 'must not be negative')
      break
    case MountType.NPIPE:
      fail(`${place}.type`, 'named pipes are only available on Windows')
      break
    case MountType.CLUSTER_VOLUME:
      fail(`${place}.type`, 'cluster volumes (CSI) are not supported; use a volume with a driver')
      break
    case MountType.IMAGE:
      if (!isImageReference(mount.source))
        fail(`${place}.source`, `"${mount.source}" is not a valid image reference`)
      break
    default:
      fail(`${place}.type`, `unknown mount type ${String(mount.type)}`)
  }
  validateForeignOptions(mount, place, fail)
}

/**
 * Validates a mount's entries. The agent creates them as root, so an entry must not be able to
 * escape the mount's directory.
 */
function validateEntries({ type, entries }: Mount, place: string, fail: FailValidation): void {
  if (entries.length === 0) return
  if (type !== MountType.TMPFS) fail(place, 'are only supported for tmpfs mounts')
  const isDirectory = new Map<string, boolean>()
  for (const [i, { path, mode, linkTarget, isFile }] of entries.entries()) {
    const names = path.split('/')
    const isRelative = names.every(isFileName)
    if (path !== '.' && !isRelative)
      fail(`${place}[${i}].path`, `"${path}" is not a normalized relative path`)
    if (isDirectory.has(path)) fail(`${place}[${i}].path`, `duplicate entry "${path}"`)
    if (path !== '.' && isDirectory.get(names.slice(0, -1).join('/') || '.') !== true)
      fail(`${place}[${i}].path`, `"${path}" must be listed after its parent directory`)
    if (mode > 0o7777) fail(`${place}[${i}].mode`, `${mode} is not a valid file mode`)
    if (isFile && linkTarget !== '') fail(`${place}[${i}]`, 'cannot be both a file and a link')
    isDirectory.set(path, !isFile && linkTarget === '')
  }
  if (isDirectory.get('.') !== true) fail(`${place}[0]`, 'must be the directory "."')
}

function validateBundle(
  { type, bundle, entries }: Mount,
  place: string,
  fail: FailValidation,
): void {
  if (bundle === '') return
  if (!/^[0-9a-f]{64}$/.test(bundle)) fail(place, 'must be a SHA-256 hash in hexadecimal')
  if (type !== MountType.TMPFS || entries.length > 0)
    fail(place, 'is only supported for tmpfs mounts without entries')
}

function validateBindVolume(
  { type, bindVolume }: Mount,
  place: string,
  fail: FailValidation,
): void {
  if (bindVolume === '') return
  if (type !== MountType.BIND) fail(place, 'is only supported for bind mounts')
  const [volume = '', ...subpath] = bindVolume.split('/')
  if (!VOLUME_NAME.test(volume) || !subpath.every(isFileName))
    fail(place, `"${bindVolume}" is not of the form VOLUME or VOLUME/SUBPATH`)
}

const isFileName = (name: string): boolean =>
  !['', '.', '..'].includes(name) && !name.includes('\0')

function validateVolume(mount: Mount, place: string, fail: FailValidation): void {
  const { source } = mount
  if (mount.volumeCreateSubpath && (mount.volumeSubpath === '' || source === ''))
    fail(`${place}.volumeCreateSubpath`, 'requires a subpath of a named volume')
  if (source === '') {
    if (mount.readOnly)
      fail(
        `${place}.readOnly`,
        'an anonymous volume cannot be read-only, because it starts out empty',
      )
    if (mount.volumeExclusive)
      fail(`${place}.volumeExclusive`, 'is only supported for named volumes')
  } else if (!isTemplate(source) && !VOLUME_NAME.test(source)) {
    const hint = source.includes('/') ? '; use a bind mount for a host path' : ''
    fail(`${place}.source`, `invalid volume name "${source}"${hint}`)
  } else if (isCopyName(source)) {
    fail(`${place}.source`, `volume ${source} belongs to a checkpoint, and cannot be mounted`)
  }
  for (const [field, map] of [
    ['volumeLabels', mount.volumeLabels],
    ['volumeOptions', mount.volumeOptions],
  ] as const) {
    checkKeys(map, `${place}.${field}`, fail)
    for (const [key, text] of Object.entries(map))
      checkTemplated(text, `${place}.${field}.${key}`, fail)
  }
}

/**
 * Rejects options that belong to a different mount type, which would otherwise be silently ignored.
 */
function validateForeignOptions(mount: Mount, place: string, fail: FailValidation): void {
  if (!CONSISTENCIES.includes(mount.consistency))
    fail(`${place}.consistency`, `unknown value "${mount.consistency}"`)
  if (!PROPAGATIONS.includes(mount.bindPropagation))
    fail(`${place}.bindPropagation`, `unknown value "${mount.bindPropagation}"`)
  const readOnlyWay = mount.bindReadOnlyNonRecursive || mount.bindReadOnlyForceRecursive
  const bind =
    mount.bindPropagation !== '' ||
    mount.bindCreateSource ||
    mount.bindMustExist ||
    mount.bindNonRecursive ||
    readOnlyWay
  const volume =
    mount.volumeNoCopy ||
    mount.volumeDriver !== '' ||
    mount.volumeSubpath !== '' ||
    (mount.volumeLocality !== 0 && mount.type !== MountType.BIND) ||
    mount.volumeCreateSubpath ||
    mount.volumeExclusive ||
    Object.keys(mount.volumeLabels).length + Object.keys(mount.volumeOptions).length > 0
  const tmpfs = mount.tmpfsSizeBytes !== 0 || mount.tmpfsMode !== 0 || mount.tmpfsOptions.length > 0
  const given = { bind, volume, tmpfs, image: mount.imageSubpath !== '' }
  if (readOnlyWay && !mount.readOnly)
    fail(place, 'recursive read-only options require a read-only bind mount')
  if (mount.bindReadOnlyForceRecursive && mount.bindPropagation !== 'rprivate')
    fail(`${place}.bindPropagation`, 'must be rprivate for a recursively read-only mount')
  for (const [type, isGiven] of Object.entries(given))
    if (isGiven && type !== MOUNT_TYPES[mount.type])
      fail(place, `${type} options are not allowed for this mount type`)
}
