// Explains a key that its section does not have. Keys that start with `x-` are valid anywhere, so
// a misspelled or misplaced `x-skein` would otherwise remove a service's routes without a message.
import { nearest } from '../../format/suggest.ts'
import type { ComposeKeyTable } from '../key-support.ts'

export interface UnknownKeyContext {
  /** The path of the section that contains the key. */
  readonly path: string
  readonly keys: ComposeKeyTable
  /** The keys of a service's `x-skein`, if wrong indentation can put them in this section. */
  readonly misplaced: ComposeKeyTable
}

export function unknownKeyError(key: string, { keys, misplaced }: UnknownKeyContext): string {
  const hint = moveHint(key, misplaced) ?? spellingHint(key, keys)
  return `unknown key "${key}"${hint === undefined ? '' : `; ${hint}`}`
}

/** Returns a warning for an `x-` key that was probably meant for Skein. */
export function extensionWarning(key: string, context: UnknownKeyContext): string | undefined {
  const { path, keys, misplaced } = context
  const name = key.slice('x-'.length)
  if (nearest(name, ['skein']) !== undefined)
    return Object.hasOwn(keys, 'x-skein')
      ? 'ignored; did you mean "x-skein"?'
      : `ignored here; check its indentation (a service's "x-skein" is at the level of "image")`
  const hint = path.endsWith('x-skein')
    ? spellingHint(name, keys)
    : moveHint(key.replace(/^x-skein[-_.:]/, ''), misplaced)
  return hint && `ignored; ${hint}`
}

function moveHint(key: string, misplaced: ComposeKeyTable): string | undefined {
  return Object.hasOwn(misplaced, key) ? `put "${key}" under the service's "x-skein"` : undefined
}

function spellingHint(key: string, keys: ComposeKeyTable): string | undefined {
  const near = nearest(key, Object.keys(keys))
  return near && `did you mean "${near}"?`
}
