import { asObject } from '../../../runtime/json.ts'
import { platformOf, platformText } from '../../image/platform.ts'

/** Maximum number of platforms. A longer list is treated as unknown, because specs store it. */
const PLATFORMS_MAX = 32

/** Returns the platforms in an engine's response to GET /distribution/{name}/json. */
export function listedPlatforms(response: unknown): readonly string[] {
  const word = (value: unknown): string =>
    typeof value === 'string' && /^\w{1,20}$/.test(value) ? value : ''
  const listed = asObject(response)['Platforms']
  const platforms = (Array.isArray(listed) ? listed : [])
    .map(asObject)
    .map(({ os, architecture, variant }) => platformOf(word(os), word(architecture), word(variant)))
    // Attestations are listed as images with an unknown platform.
    .filter(({ os, architecture }) => ![os, architecture].some(part => /^(?:unknown)?$/.test(part)))
  const distinct = new Set(platforms.map(platformText))
  return distinct.size > PLATFORMS_MAX ? [] : [...distinct].toSorted()
}
