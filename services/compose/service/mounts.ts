import { type MountInit, MountType, VolumeLocality } from '../../../proto/index.ts'
import { isSystemPath, isWithin } from '../../data/host-path.ts'
import { createsSubpath, projectPathName } from '../../project/project-path.ts'
import { parseBytes } from '../../resource/parse.ts'
import type { ComposeKeyTable } from '../key-support.ts'
import { MOUNT, MOUNT_BIND, MOUNT_IMAGE, MOUNT_TMPFS, MOUNT_VOLUME } from '../keys.ts'
import { containerPath, directoryFor, projectDirectory, resolvePath } from '../reader/path.ts'
import type { ComposeReader } from '../reader/reader.ts'
import { warnAboutLockedFile } from '../x-skein/ciphertext.ts'
import type { ComposeContext } from '../context.ts'
import { serviceName } from '../stack.ts'
import { nameSharedVolume, volumeEntries, type VolumeEntry } from './volumes-from.ts'

const TYPES = {
  volume: MountType.VOLUME,
  bind: MountType.BIND,
  tmpfs: MountType.TMPFS,
  image: MountType.IMAGE,
}
const PROPAGATION = /^r?(?:private|shared|slave)$/
/** Options that are only file sharing or caching hints to the local engine. */
const HINTS: readonly string[] = ['rw', 'cached', 'delegated', 'consistent', 'default']
/** Restrictions in the syntax of mount(8) or `docker run`, which this syntax does not have. */
const RESTRICTION = /^(?:r?ro|read[-_]?only|noexec|nosuid|nodev)$/i
const SELINUX =
  'the SELinux label option is ignored; if your nodes use SELinux, label the directory on each node'
/** Options that engines set on every tmpfs by default. */
const TMPFS_DEFAULTS: readonly string[] = ['rw', 'noexec', 'nosuid', 'nodev', 'defaults']
const TMPFS_OPTION =
  /^(?:exec|suid|dev|sync|async|dirsync|(?:no|rel|strict)?atime|(?:no)?diratime|size=\d+%|(?:uid|gid|nr_inodes|nr_blocks|mpol)=[\w:,-]+)$/

/** Reads a service's `volumes:` and `tmpfs:`. */
export function readMounts(
  name: string,
  service: ComposeReader,
  context: ComposeContext,
): readonly MountInit[] {
  const volumes = volumeEntries(name, service, context).flatMap(entry =>
    entry.item.attempt<MountInit[]>([], () => [readVolume(name, entry, context)]),
  )
  const tmpfs = (service.given('tmpfs')?.asList() ?? []).flatMap(item =>
    item.attempt<MountInit[]>([], () => [tmpfsMount(item)]),
  )
  return [...volumes, ...tmpfs]
}

function readVolume(name: string, entry: VolumeEntry, context: ComposeContext): MountInit {
  const { item, readOnly } = entry
  const read = item.isMap ? longForm(item, context) : shortForm(item, context)
  const mount = nameSharedVolume(readOnly ? { ...read, readOnly } : read, name, entry, context)
  if (isProjectPath(mount, item, context)) {
    warnAboutLockedFile(mount.source ?? '', item, context.options)
    context.hostPaths.push({
      name: projectPathName(projectDirectory(context.options), mount.source ?? ''),
      isAbsolute: /^[/~]/.test(writtenSource(item)),
      service: serviceName(context.stack, name),
      source: mount.source ?? '',
      target: mount.target ?? '',
    })
  }
  return mount
}

/**
 * Whether the mount's source exists on the machine that holds the compose file, rather than on
 * every node.
 */
function isProjectPath(
  { type, source }: MountInit,
  reader: ComposeReader,
  { options }: ComposeContext,
): boolean {
  if (type !== MountType.BIND) return false
  if (!/^[/~]/.test(writtenSource(reader))) return true
  const directory = directoryFor(options, reader) ?? '/'
  return directory !== '/' && isWithin(source ?? '', directory) && !isSystemPath(source ?? '')
}

function writtenSource(mount: ComposeReader): string {
  return mount.isMap ? (mount.get('source')?.text() ?? '') : mount.text()
}

/** Parses the short syntax of a mount: `[SOURCE:]TARGET[:OPTIONS]`. */
function shortForm(reader: ComposeReader, context: ComposeContext): MountInit {
  const text = reader.text()
  if (/^[a-z]:[\\/]/i.test(text) && !context.volumes.has(text.charAt(0)))
    return reader.fail(`"${text}" is a Windows path, but nodes run Linux`)
  // Do not split at colons within templates.
  const parts = text.split(/:(?![^{]*\}\})/)
  if (parts.includes(''))
    return reader.fail(`invalid volume "${text}"; expected [SOURCE:]TARGET[:ro]`)
  const [first = '', second, ...optionTexts] = parts
  if (second === undefined) return { type: MountType.VOLUME, target: containerPath(first) }
  const options = optionTexts.flatMap(each => each.split(','))
  const source = sourceOf(first, reader, context)
  const mount: MountInit = {
    ...source,
    target: containerPath(second),
    readOnly: isReadOnlyBy(options),
    volumeNoCopy: source.type === MountType.VOLUME && options.includes('nocopy'),
    bindPropagation: options.find(option => PROPAGATION.test(option)) ?? '',
  }
  for (const option of options) {
    if (/^z$/i.test(option) && mount.type === MountType.BIND) reader.remark(SELINUX)
    const isKnown = /^(?:ro|nocopy|z)$/i.test(option) || HINTS.includes(option)
    if (option !== 'ro' && RESTRICTION.test(option))
      reader.reportError(
        `volume option "${option}" would not restrict the mount; use ro for a read-only mount, and set other restrictions on the file system that holds the data`,
      )
    else if (!isKnown && !PROPAGATION.test(option))
      reader.warn(
        `unknown volume option "${option}" is ignored; supported options include ro, rw, nocopy and rshared`,
      )
  }
  return mount
}

/**
 * Whether the mount options make the mount read-only. If both `ro` and `rw` are present, the last
 * one takes precedence.
 */
function isReadOnlyBy(options: readonly string[]): boolean {
  return options.lastIndexOf('ro') > options.lastIndexOf('rw')
}

function sourceOf(source: string, reader: ComposeReader, context: ComposeContext): MountInit {
  if (/^[./~]/.test(source))
    return { type: MountType.BIND, source: resolvePath(source, context.options, reader) }
  return namedVolume(source, reader, context)
}

/**
 * Returns the mount settings for a declared volume: its name in the cluster, its driver and its
 * labels.
 */
function namedVolume(source: string, reader: ComposeReader, context: ComposeContext): MountInit {
  const declared = context.volumes.get(source)
  if (declared === undefined)
    return reader.fail(`volume "${source}" is not declared in the top-level "volumes" section`)
  return {
    type: MountType.VOLUME,
    source: declared.name,
    volumeLocality: VolumeLocality.REQUIRED,
    volumeExclusive: false,
    ...(!declared.external && {
      volumeDriver: declared.spec.driver,
      volumeOptions: declared.spec.options,
      volumeLabels: declared.spec.labels,
    }),
  }
}

function longForm(reader: ComposeReader, context: ComposeContext): MountInit {
  reader.only(MOUNT)
  const type = reader.get('type')?.choice(TYPES) ?? reader.fail('"type" is required')
  const target = reader.get('target')?.text() ?? reader.fail('"target" is required')
  const source = reader.get('source')
  const common: MountInit = {
    type,
    target: containerPath(target),
    readOnly: reader.get('read_only')?.boolean() ?? false,
    consistency: reader.get('consistency')?.text() ?? '',
  }
  const own = (key: keyof typeof TYPES, keys: ComposeKeyTable): ComposeReader | undefined => {
    const section = reader.get(key)?.only(keys)
    if (TYPES[key] === type) return section
    section?.warn(`ignored because the mount type is ${reader.get('type')?.text()}`)
    return undefined
  }
  const bind = own('bind', MOUNT_BIND)
  const volume = own('volume', MOUNT_VOLUME)
  const tmpfs = own('tmpfs', MOUNT_TMPFS)
  bind?.get('selinux')?.remark(SELINUX)
  const options: MountInit = {
    bindPropagation: bind?.get('propagation')?.text() ?? '',
    ...(bind?.has('create_host_path') === true && {
      bindCreateSource: bind.get('create_host_path')?.boolean() ?? false,
      bindMustExist: bind.get('create_host_path')?.boolean() === false,
    }),
    ...bind?.get('recursive')?.choice({
      enabled: {},
      disabled: { bindNonRecursive: true },
      writable: { bindReadOnlyNonRecursive: true },
      readonly: { bindReadOnlyForceRecursive: true },
    }),
    volumeNoCopy: volume?.get('nocopy')?.boolean() ?? false,
    imageSubpath: own('image', MOUNT_IMAGE)?.get('subpath')?.text() ?? '',
    volumeSubpath: volume?.get('subpath')?.text() ?? '',
    tmpfsSizeBytes: tmpfs?.get('size')?.bytes() ?? 0,
    tmpfsMode: tmpfs?.get('mode')?.fileMode() ?? 0,
  }
  const isAnonymous = type === MountType.VOLUME && source?.text() === ''
  if (source === undefined || isAnonymous) return { ...common, ...options }
  if (type === MountType.BIND)
    return { ...common, ...options, source: resolvePath(source.text(), context.options, source) }
  if (type === MountType.IMAGE) return { ...common, ...options, source: source.text() }
  if (type === MountType.TMPFS) return source.fail('a tmpfs mount cannot have a source')
  const named = { ...common, ...options, ...namedVolume(source.text(), source, context) }
  return createsSubpath(named) ? { ...named, volumeCreateSubpath: true } : named
}

/** Parses a `tmpfs:` entry such as `/run` or `/run:size=64m,mode=1770,exec`. */
function tmpfsMount(reader: ComposeReader): MountInit {
  const [target = '', optionText = ''] = reader.text().split(':')
  let mount: MountInit = { type: MountType.TMPFS, target: containerPath(target) }
  const others: string[] = []
  for (const option of optionText === '' ? [] : optionText.split(',')) {
    const [key = '', value = ''] = option.split('=')
    if (TMPFS_OPTION.test(option)) others.push(option)
    else if (key === 'size')
      mount = { ...mount, tmpfsSizeBytes: reader.tried(() => parseBytes(value)) }
    else if (key === 'mode' && /^[0-7]{3,5}$/.test(value))
      mount = { ...mount, tmpfsMode: Number.parseInt(value, 8) }
    else if (option === 'ro') mount = { ...mount, readOnly: true }
    else if (!TMPFS_DEFAULTS.includes(option))
      reader.reportError(
        `unsupported tmpfs option "${option}"; supported options include size=, mode=, exec and uid=`,
      )
  }
  return others.length === 0 ? mount : { ...mount, tmpfsOptions: others }
}
