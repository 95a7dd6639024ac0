// Finds the routes and published ports that a removed service leaves unserved.
import type { Service } from '../../../../proto/index.ts'
import { namesText } from '../../../../services/format/counted.ts'
import { unheldBy } from '../model/holdings.ts'

/** Returns the text of each service's interruption mark, by its ID. */
export function closedEntranceTexts(
  removed: readonly Service[],
  remaining: readonly Service[],
): ReadonlyMap<string, string> {
  const unheld = unheldBy(remaining)
  return new Map(
    removed.flatMap(old => {
      const names = unheld(old)
        .filter(({ kind }) => kind === 'route' || kind === 'port')
        .map(({ name }) => name)
      const text = `no other service takes over ${namesText(names)}`
      return names.length > 0 ? [[old.id, text] as const] : []
    }),
  )
}
