import type { Service, Volume } from '../../proto/index.ts'
import { nameOf } from './object-names.ts'

/**
 * Returns what status and the console call a volume. An anonymous volume's name is a hash, so it is
 * called after the task that mounts it: `shop_db.1:/data`. Once no task does, its backups still
 * have a name that starts with the task's.
 */
export function volumeTitle(
  volume: Volume,
  services: Iterable<Pick<Service, 'spec' | 'keptVolumes'>>,
): string {
  const name = nameOf(volume)
  for (const service of services)
    for (const { slot, volumes } of service.keptVolumes?.slots ?? []) {
      const target = Object.keys(volumes).find(each => volumes[each] === name)
      if (target) return `${nameOf(service)}${slot ? `.${slot}` : ''}:${target}`
    }
  return volume.backup?.repositoryName || name
}
