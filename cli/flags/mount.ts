import { type Mount, MountType, v1 } from '../../proto/index.ts'
import { make } from '../../proto/codec.ts'
import { MOUNT_TYPES } from '../../services/kinds/enum-names.ts'
import { parseBytes } from '../../services/resource/parse.ts'
import { usage } from '../failure.ts'
import { choice, csvFields, read, truth } from './values.ts'

const PROPAGATIONS = ['rprivate', 'private', 'rshared', 'shared', 'rslave', 'slave'] as const
const CONSISTENCIES = ['default', 'consistent', 'cached', 'delegated'] as const

/**
 * Parses `--mount type=volume,source=data-{{.Task.Slot}},target=/data`. Skein adds options to
 * Docker's. `volume-locality=preferred` and `bind-locality=preferred` allow a task to start without
 * its data if the node that stores the data is lost. `volume-exclusive` allows only one task at a
 * time to use the volume. `volume-shared` and `bind-shared` declare whether replicas share a copy.
 * @throws Failure (usage)
 */
export function parseMount(text: string, flag = '--mount'): Mount {
  const fields = csvFields(flag, text)
  let mount: Mount = make(v1.Mount, { type: MountType.VOLUME })
  for (const { key, value } of fields) {
    const change = changeOf(mount, flag, key, value)
    if (change === undefined) throw usage(`${flag}: unexpected key "${key}" in "${text}"`)
    mount = { ...mount, ...change }
  }
  if (mount.target === '') throw usage(`${flag}: target is required in "${text}"`)
  if (mount.type === MountType.BIND && mount.source === '') {
    throw usage(`${flag}: source is required for a bind mount in "${text}"`)
  }
  if (mount.type === MountType.IMAGE && mount.source === '') {
    throw usage(`${flag}: source (the image name) is required for an image mount in "${text}"`)
  }
  if (mount.type === MountType.TMPFS && mount.source !== '') {
    throw usage(`${flag}: source cannot be set for a tmpfs mount in "${text}"`)
  }
  // An option's prefix is the mount type it applies to. Like Docker, reject options for other mount
  // types instead of silently ignoring them.
  const type = MOUNT_TYPES[mount.type] ?? ''
  const foreign = fields.find(({ key }) => key.includes('-') && !key.startsWith(`${type}-`))
  if (foreign) throw usage(`${flag}: ${foreign.key} cannot be used with a mount of type ${type}`)
  return mount
}

/** Returns the mount fields that an option sets, or undefined if the option is unknown. */
function changeOf(
  mount: Mount,
  flag: string,
  key: string,
  value: string | undefined,
): Partial<Mount> | undefined {
  const text = value ?? ''
  switch (key) {
    case 'type':
      return { type: choice(flag, text, MOUNT_TYPES) }
    case 'source':
    case 'src':
      return { source: text }
    case 'target':
    case 'dst':
    case 'destination':
      return { target: text }
    case 'readonly':
    case 'ro':
      return { readOnly: truth(flag, key, value) }
    case 'consistency':
      choice(flag, text, CONSISTENCIES)
      return { consistency: text.toLowerCase() }
    case 'bind-propagation':
      choice(flag, text, PROPAGATIONS)
      return { bindPropagation: text.toLowerCase() }
    case 'bind-nonrecursive':
      return { bindNonRecursive: truth(flag, key, value) }
    case 'bind-recursive':
      return recursionOf(flag, text)
    case 'bind-create-src': {
      const bindCreateSource = truth(flag, key, value)
      return { bindCreateSource, bindMustExist: !bindCreateSource }
    }
    case 'volume-nocopy':
      return { volumeNoCopy: truth(flag, key, value) }
    case 'volume-label':
      return { volumeLabels: withPair(mount.volumeLabels, text) }
    case 'volume-opt':
      return { volumeOptions: withPair(mount.volumeOptions, text) }
    case 'volume-driver':
      return { volumeDriver: text }
    case 'volume-subpath':
      return { volumeSubpath: text }
    case 'image-subpath':
      return { imageSubpath: text }
    case 'bind-locality':
    case 'volume-locality':
      return { volumeLocality: choice(flag, text, ['required', 'preferred']) }
    case 'volume-exclusive':
      return { volumeExclusive: truth(flag, key, value) }
    case 'bind-shared':
    case 'volume-shared':
      return { volumeShared: truth(flag, key, value) }
    case 'tmpfs-size':
      return { tmpfsSizeBytes: read(flag, text, parseBytes) }
    case 'tmpfs-mode':
      if (!/^[0-7]{1,4}$/.test(text))
        throw usage(`${flag}: tmpfs-mode "${text}" is not a valid octal file mode`)
      return { tmpfsMode: Number.parseInt(text, 8) }
    default:
      return undefined
  }
}

/**
 * Parses Docker's `bind-recursive` option, which controls how submounts of the bind source are
 * handled.
 */
function recursionOf(flag: string, text: string): Partial<Mount> {
  const way = choice(flag, text, ['enabled', 'disabled', 'writable', 'readonly'])
  return {
    bindNonRecursive: way === 1,
    bindReadOnlyNonRecursive: way === 2,
    bindReadOnlyForceRecursive: way === 3,
  }
}

function withPair(map: Readonly<Record<string, string>>, text: string): Record<string, string> {
  const [key = '', ...rest] = text.split('=')
  return { ...map, [key]: rest.join('=') }
}
