// Extracts the named volumes from `Binds` (`name:/path:ro`) and `Mounts` in a container create
// body.
import { type Mount, MountType } from '../../../proto/index.ts'
import { invalidField } from '../fields.ts'
import { type CreateBodyObject, listOf, objectOf, textMap, textOf, textsOf } from './run-body.ts'

export interface RunVolume {
  readonly name: string
  readonly driver: string
  readonly options: Readonly<Record<string, string>>
  readonly labels: Readonly<Record<string, string>>
}

/**
 * Returns the named volumes. Anonymous volumes are omitted because they are private to each
 * container.
 * @param host `HostConfig`, as normalized by normalizeCreateBody()
 * @throws StatusError InvalidArgument that identifies the field
 */
export function runVolumes(host: CreateBodyObject): readonly RunVolume[] {
  const driver = textOf(host, 'VolumeDriver')
  const binds = textsOf(host, 'Binds')
    .map(bind => bind.split(':')[0] ?? '')
    .filter(source => source !== '' && !source.startsWith('/'))
    .map(name => ({ name, driver, options: {}, labels: {} }))
  const mounts = listOf(host, 'Mounts').flatMap((given, i) => {
    const mount = asObject(given, `HostConfig.Mounts[${i}]`)
    const options = objectOf(mount, 'VolumeOptions')
    const config = objectOf(options, 'DriverConfig')
    const volume = {
      name: textOf(mount, 'Source'),
      driver: textOf(config, 'Name'),
      options: textMap(config, 'Options'),
      labels: textMap(options, 'Labels'),
    }
    return textOf(mount, 'Type') === 'volume' && volume.name !== '' ? volume : []
  })
  return [...binds, ...mounts]
}

type RunMount = Pick<Mount, 'type' | 'source' | 'target' | 'readOnly'>

/** Returns the volume and bind mounts. */
export function runMounts(host: CreateBodyObject): readonly RunMount[] {
  const mountOf = (source: string, target: string, readOnly: boolean): RunMount => {
    const type = source.startsWith('/') ? MountType.BIND : MountType.VOLUME
    return { type, source, target, readOnly }
  }
  const binds = textsOf(host, 'Binds').map(bind => {
    const [source = '', target, options = ''] = bind.split(':')
    if (target === undefined) return mountOf('', source, false)
    return mountOf(source, target, options.split(',').includes('ro'))
  })
  const mounts = listOf(host, 'Mounts')
    .map(given => asObject(given, 'HostConfig.Mounts'))
    .filter(mount => ['volume', 'bind'].includes(textOf(mount, 'Type')))
    .map(each => mountOf(textOf(each, 'Source'), textOf(each, 'Target'), each['ReadOnly'] === true))
  return [...binds, ...mounts]
}

/** The sources of the mounts that are not read-only. */
export function writableSources(host: CreateBodyObject): readonly string[] {
  return runMounts(host).flatMap(({ source, readOnly }) => (readOnly ? [] : source))
}

/**
 * Whether the body has `-v /data`, or `--mount type=volume` without a source. Volumes declared by
 * the image are not considered.
 */
export function declaresAnonymousVolume(body: CreateBodyObject): boolean {
  const isAnonymous = (given: unknown): boolean => {
    const mount = asObject(given, 'HostConfig.Mounts')
    return textOf(mount, 'Type') === 'volume' && textOf(mount, 'Source') === ''
  }
  const mounts = listOf(objectOf(body, 'HostConfig'), 'Mounts')
  return Object.keys(objectOf(body, 'Volumes')).length > 0 || mounts.some(isAnonymous)
}

/** Returns the sorted container paths of all volumes and bind mounts. */
export function runTargets(body: CreateBodyObject): readonly string[] {
  const host = objectOf(body, 'HostConfig')
  return [
    ...textsOf(host, 'Binds').map(bind => bind.split(':')[1] ?? bind),
    ...listOf(host, 'Mounts').map(given => textOf(asObject(given, 'HostConfig.Mounts'), 'Target')),
    ...Object.keys(objectOf(body, 'Volumes')),
  ].toSorted()
}

function asObject(value: unknown, path: string): CreateBodyObject {
  if (typeof value === 'object' && value !== null) return value as CreateBodyObject
  throw invalidField(path, 'must be an object')
}
