// Reads the names and the ID of a build's image from BuildKit's `Control/Solve` call.
// @see moby/buildkit api/services/control/control.proto
import { readFields, readString } from './wire.ts'

export const SOLVE_PATH = '/moby.buildkit.v1.Control/Solve'
/** The entry of a build's result that is the image ID with both kinds of image store. */
export const IMAGE_ID_KEY = 'containerimage.digest'

/** Returns the names that a `SolveRequest` assigns in the engine's image store. */
export function exportedNames(request: Buffer): readonly string[] {
  const namesOf = (message: Buffer, type: number, options: number): readonly string[] =>
    ['moby', 'image'].includes(readString(message, type))
      ? mapValue(message, options, 'name').split(',')
      : []
  const listed = occurrences(request, 13).flatMap(exporter => namesOf(exporter, 1, 2))
  return [...new Set([...namesOf(request, 3, 4), ...listed])].filter(name => name !== '')
}

/** Returns the image ID in a `SolveResponse`, or an empty string if it has none. */
export function exportedId(response: Buffer): string {
  return mapValue(response, 1, IMAGE_ID_KEY)
}

function occurrences(message: Buffer, field: number): readonly Buffer[] {
  return readFields(message).flatMap(({ number, value }) => (number === field ? [value] : []))
}

function mapValue(message: Buffer, field: number, key: string): string {
  const entry = occurrences(message, field).findLast(each => readString(each, 1) === key)
  return entry ? readString(entry, 2) : ''
}
