// Parses the volume and bind mounts in `Binds` (`name:/path:ro`) and `Mounts` of a container create
// body.
import { type Mount, MountType, VolumeLocality } from '../../../proto/index.ts'
import type { BindMount } from '../../data/host-path.ts'
import { invalidField } from '../fields.ts'
import { type CreateBodyObject, listOf, objectOf, textMap, textOf, textsOf } from './run-body.ts'

export type RunMount = BindMount &
  Pick<Mount, 'target' | 'volumeDriver' | 'volumeOptions' | 'volumeLabels'>

const PLAIN = {
  bindCreateSource: false,
  bindMustExist: false,
  volumeLocality: VolumeLocality.REQUIRED,
  volumeDriver: '',
  volumeOptions: {},
  volumeLabels: {},
} as const

/**
 * Returns the volume and bind mounts. As in Docker Engine, a missing source is always created for
 * `Binds`, but is created only on request for `Mounts`.
 * @param host `HostConfig`, as normalized by normalizeCreateBody()
 * @throws StatusError InvalidArgument that identifies the field
 */
export function runMounts(host: CreateBodyObject): readonly RunMount[] {
  const volumeDriver = textOf(host, 'VolumeDriver')
  const binds = textsOf(host, 'Binds').map((bind): RunMount => {
    const [source = '', target = '', options = ''] = bindParts(bind)
    const common = { ...PLAIN, source, target, readOnly: options.split(',').includes('ro') }
    return source.startsWith('/')
      ? { ...common, type: MountType.BIND, bindCreateSource: true }
      : { ...common, type: MountType.VOLUME, volumeDriver }
  })
  const mounts = listOf(host, 'Mounts').flatMap(
    (given, i) => readMount(asObject(given, `HostConfig.Mounts[${i}]`)) ?? [],
  )
  return [...binds, ...mounts]
}

/** Splits an item of `Binds`. One without a colon is the target of an anonymous volume. */
function bindParts(bind: string): readonly string[] {
  return bind.includes(':') ? bind.split(':') : ['', bind]
}

/** Returns the named volumes. Anonymous volumes are private to each container. */
export function runVolumes(host: CreateBodyObject): readonly RunMount[] {
  return runMounts(host).filter(({ type, source }) => type === MountType.VOLUME && source !== '')
}

export function runBinds(host: CreateBodyObject): readonly RunMount[] {
  return runMounts(host).filter(({ type }) => type === MountType.BIND)
}

function readMount(mount: CreateBodyObject): RunMount | undefined {
  const [type, source] = [textOf(mount, 'Type'), textOf(mount, 'Source')]
  const target = textOf(mount, 'Target')
  const common = { ...PLAIN, source, target, readOnly: mount['ReadOnly'] === true }
  if (type === 'bind' && source.startsWith('/')) {
    const creates = objectOf(mount, 'BindOptions')['CreateMountpoint'] === true
    return { ...common, type: MountType.BIND, bindCreateSource: creates, bindMustExist: !creates }
  }
  const options = objectOf(mount, 'VolumeOptions')
  const config = objectOf(options, 'DriverConfig')
  const volume = {
    volumeDriver: textOf(config, 'Name'),
    volumeOptions: textMap(config, 'Options'),
    volumeLabels: textMap(options, 'Labels'),
  }
  return type === 'volume' ? { ...common, ...volume, type: MountType.VOLUME } : undefined
}

/**
 * Whether the body has `-v /data`, or `--mount type=volume` without a source. Volumes declared by
 * the image are not considered.
 */
export function declaresAnonymousVolume(body: CreateBodyObject): boolean {
  return (
    Object.keys(objectOf(body, 'Volumes')).length > 0 ||
    runMounts(objectOf(body, 'HostConfig')).some(({ source }) => source === '')
  )
}

/** Returns the sorted container paths of all volumes and bind mounts. */
export function runTargets(body: CreateBodyObject): readonly string[] {
  const host = objectOf(body, 'HostConfig')
  return [
    ...textsOf(host, 'Binds').map(bind => bindParts(bind)[1] ?? ''),
    ...listOf(host, 'Mounts').map(given => textOf(asObject(given, 'HostConfig.Mounts'), 'Target')),
    ...Object.keys(objectOf(body, 'Volumes')),
  ].toSorted()
}

function asObject(value: unknown, path: string): CreateBodyObject {
  if (typeof value === 'object' && value !== null) return value as CreateBodyObject
  throw invalidField(path, 'must be an object')
}
