import { StatusError } from '../../runtime/errors.ts'

// Object names follow the same rules as in Swarm.

const OBJECT_NAME = /^[a-zA-Z0-9](?:[-_]*[A-Za-z0-9])*$/
const PAYLOAD_NAME = /^[a-zA-Z0-9]+(?:[a-zA-Z0-9\-_.]*[a-zA-Z0-9])?$/
export const OBJECT_NAME_MAX = 63
export const PAYLOAD_NAME_MAX = 64
export const BRIDGE_NAME_MAX = 128
export const VOLUME_NAME_MAX = 255

/** Whether the string is a valid name for a service or an overlay network. */
export function isObjectName(name: string): boolean {
  return name.length <= OBJECT_NAME_MAX && OBJECT_NAME.test(name)
}

/**
 * Validates the name of a service, network, volume or container.
 * @throws StatusError InvalidArgument, with `place` as the message prefix
 */
export function checkObjectName(name: string, place: string): void {
  checkName(name, place, OBJECT_NAME_MAX, OBJECT_NAME, '"-" and "_"')
}

/**
 * Validates the name of a bridge network. Docker Engine accepts any name that is not blank.
 * @throws StatusError InvalidArgument
 */
export function checkBridgeName(name: string): void {
  const isNamed = name.trim() !== '' && name.length <= BRIDGE_NAME_MAX
  if (isNamed && !/[\p{Cc}/]/u.test(name)) return
  throw new StatusError(
    'InvalidArgument',
    `invalid network name ${JSON.stringify(name.slice(0, BRIDGE_NAME_MAX))}: it must be 1 to ${BRIDGE_NAME_MAX} characters long and must not contain slashes or control characters`,
  )
}

/**
 * Validates the name of a secret or config.
 * @throws StatusError InvalidArgument, with `place` as the message prefix
 */
export function checkPayloadName(name: string, place: string): void {
  checkName(name, place, PAYLOAD_NAME_MAX, PAYLOAD_NAME, '"-", "_" and "."')
}

function checkName(name: string, place: string, most: number, form: RegExp, marks: string): void {
  const invalid = (problem: string) => new StatusError('InvalidArgument', `${place}: ${problem}`)
  if (name === '') throw invalid('a name is required')
  // The length is checked first, because the pattern can be slow on a long name.
  if (name.length > most)
    throw invalid(`name is too long: ${name.length} characters (maximum ${most})`)
  if (!form.test(name))
    throw invalid(
      `invalid name ${JSON.stringify(name)}: only letters, digits, ${marks} are allowed, and it must start and end with a letter or digit`,
    )
}
