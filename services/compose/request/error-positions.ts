import { StatusError, type FieldViolation, faultText } from '../../../runtime/errors.ts'

/**
 * Adds compose file positions to the messages of an error, including errors from the managers.
 * @param places the positions of objects in the files, see Stack.places
 */
export function withSourcePositions(thrown: unknown, places: ReadonlyMap<string, string>): unknown {
  if (!(thrown instanceof StatusError)) return thrown
  const faults = thrown.faults ?? faultsInMessage(thrown.message)
  if (!faults.some(({ object }) => places.has(object))) return thrown
  return thrown.withMessage(faults.map(fault => faultText(placed(fault, places))).join('\n'))
}

/**
 * Extracts field violations from lines such as `service web: task.container.user: …`. An error has
 * none of its own if their list is too long for a gRPC trailer, or if it only names its object.
 */
function faultsInMessage(message: string): readonly FieldViolation[] {
  return message.split('\n').map(line => {
    const [, object = '', field = '', problem = line] =
      /^((?:service|network|secret|config) [^:\s]+):? (?:(task\.\S+): )?(.*)$/s.exec(line) ?? []
    return { object: object.replaceAll('"', ''), field, problem }
  })
}

/**
 * Rewrites a validation error: replaces the object's name with its position in the compose file,
 * and shortens the field path.
 */
function placed(fault: FieldViolation, places: ReadonlyMap<string, string>): FieldViolation {
  const object = places.get(fault.object)
  if (object === undefined) return fault
  return { ...fault, object, field: fault.field.replace(/^task\.(?:container\.)?/, '') }
}
