import type { Service, Volume } from '../../proto/index.ts'
import { nameOf } from '../kinds/object-names.ts'
import { setAsideFrom, setAsideOrigin } from './set-aside.ts'

type Services = Iterable<Pick<Service, 'spec' | 'keptVolumes'>>

const NAME = String.raw`[\da-f]{64}(?:-before-\w+)?`
const WHOLE_NAME = new RegExp(`^${NAME}$`)
/** Also matches a suggested command, up to the end of its clause. */
const NAME_OR_COMMAND = new RegExp(String.raw`\b(?:skein|docker) [^;]*|(?<![\w:/])${NAME}\b`, 'g')

/** Whether the name is that of an anonymous volume, or of data that was set aside from one. */
export const isAnonymousVolumeName = (name: string): boolean => WHOLE_NAME.test(name)

/**
 * Returns what status and the console call a volume. An anonymous volume's name is a hash, so it is
 * called after the task that mounts it: `shop_db.1:/data`. Once no task does, its backups still
 * have a name that starts with the task's, and set-aside data says where it came from.
 */
export function volumeTitle(volume: Volume, services: Services): string {
  const name = nameOf(volume)
  const origin = isAnonymousVolumeName(name) ? setAsideOrigin(volume) : undefined
  if (!origin) return mountTitle(name, services) || volume.backup?.repositoryName || name
  const isOfAnonymous = origin.kind === 'volume' && isAnonymousVolumeName(origin.name)
  const place = isOfAnonymous ? mountTitle(origin.name, services) : setAsideFrom(volume)
  return place ? `${place} (set aside)` : name
}

/** Replaces the names of anonymous volumes with their titles, except in commands. */
export function withVolumeTitles(
  text: string,
  volumes: readonly Volume[],
  services: readonly Pick<Service, 'spec' | 'keptVolumes'>[],
): string {
  return text.replace(NAME_OR_COMMAND, name => {
    const volume = volumes.find(each => nameOf(each) === name)
    return volume ? volumeTitle(volume, services) : mountTitle(name, services) || name
  })
}

function mountTitle(name: string, services: Services): string {
  for (const service of services)
    for (const { slot, volumes } of service.keptVolumes?.slots ?? []) {
      const target = Object.keys(volumes).find(each => volumes[each] === name)
      if (target) return `${nameOf(service)}${slot ? `.${slot}` : ''}:${target}`
    }
  return ''
}
