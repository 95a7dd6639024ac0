import { sanitizeLine } from '../../runtime/text.ts'
import { nameOf } from '../../services/kinds/object-names.ts'
import { isAnonymousVolumeName, volumeTitle } from '../../services/data/volume-title.ts'
import type { Api } from '../connection.ts'

/** Returns what to print for each of these names that belongs to an anonymous volume. */
export async function anonymousVolumeTitles(
  { control }: Api,
  names: readonly string[],
): Promise<ReadonlyMap<string, string>> {
  const hashes = new Set(names.filter(isAnonymousVolumeName))
  if (hashes.size === 0) return new Map()
  const [{ volumes }, { services }] = await Promise.all([
    control.listVolumes({}),
    control.listServices({}),
  ])
  const anonymous = volumes.filter(each => hashes.has(nameOf(each)))
  return new Map(anonymous.map(each => [nameOf(each), sanitizeLine(volumeTitle(each, services))]))
}
