// `name:` and `external:` of top-level networks, volumes, configs and secrets.
import {
  BRIDGE_NAME_MAX,
  OBJECT_NAME_MAX,
  PAYLOAD_NAME_MAX,
  VOLUME_NAME_MAX,
} from '../../model/names.ts'
import { EXTERNAL } from '../keys.ts'
import type { Reader } from '../reader/reader.ts'
import { serviceName, shortened, withoutEndMarks } from '../stack.ts'

/** Largest number of characters in a name. */
const LONGEST = {
  network: BRIDGE_NAME_MAX,
  volume: VOLUME_NAME_MAX,
  /** A secret or config. */
  payload: PAYLOAD_NAME_MAX,
}
type Kind = keyof typeof LONGEST

/** Reads `name:` and `external:` of a top-level object: its name in the cluster (row ST-04). */
export function readIdentity(
  kind: Kind,
  key: string,
  reader: Reader,
  stack: string,
): { readonly name: string; readonly external: boolean } {
  const external = reader.get('external')
  const ownName = reader.given('name')?.text()
  if (external?.isMap === true) {
    const inner = external.only(EXTERNAL).get('name')?.text()
    return { name: inner ?? ownName ?? key, external: true }
  }
  const isExternal = external?.boolean() ?? false
  const derived = isExternal ? key : `${stack}_${key}`
  const name = ownName ?? (kind === 'payload' && !isExternal ? payloadName(derived) : derived)
  checkLength(kind, name, reader)
  return { name, external: isExternal }
}

function payloadName(derived: string): string {
  return shortened(withoutEndMarks(derived), PAYLOAD_NAME_MAX)
}

/** Reports the name of a service that had to be shortened, which commands need. */
export function warnOfShortName(stack: string, key: string, service: Reader): void {
  if (withoutEndMarks(`${stack}_${key}`).length > OBJECT_NAME_MAX)
    service.warn(
      `is named ${serviceName(stack, key)} in the cluster, where names have at most ${OBJECT_NAME_MAX} characters; other services reach it as ${key}`,
    )
}

/** Checked here, where the line is known; the managers check it too. */
function checkLength(kind: Kind, name: string, reader: Reader): void {
  if (name.length > LONGEST[kind])
    reader.mistake(
      `is ${name} in the cluster, which has ${name.length} characters and may have ${LONGEST[kind]}: shorten it, or the stack's name with --name`,
    )
}

/** Warns of settings that have no effect on an external object. */
export function onlyIdentity(reader: Reader): void {
  for (const [key] of reader.entries())
    if (key !== 'name' && key !== 'external' && !key.startsWith('x-'))
      reader.warn(`"${key}" has no effect on what is external`)
}
