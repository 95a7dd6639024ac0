// Handles the `name:` and `external:` keys of top-level networks, volumes, configs and secrets.
import {
  BRIDGE_NAME_MAX,
  OBJECT_NAME_MAX,
  PAYLOAD_NAME_MAX,
  VOLUME_NAME_MAX,
} from '../../kinds/names.ts'
import { EXTERNAL } from '../keys.ts'
import type { ComposeReader } from '../reader/reader.ts'
import { serviceName, shortened, withoutTrailingSeparators } from '../stack.ts'

/** Maximum name length for each kind of object. */
const MAX_NAME_LENGTH = {
  network: BRIDGE_NAME_MAX,
  volume: VOLUME_NAME_MAX,
  /** The name length limit for secrets and configs. */
  payload: PAYLOAD_NAME_MAX,
}
type Kind = keyof typeof MAX_NAME_LENGTH

/** Reads `name:` and `external:` of a top-level object to determine its name in the cluster. */
export function readIdentity(
  kind: Kind,
  key: string,
  reader: ComposeReader,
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
  return shortened(withoutTrailingSeparators(derived), PAYLOAD_NAME_MAX)
}

/**
 * Warns if a service name had to be shortened, because the user needs the shortened name for
 * commands.
 */
export function warnIfNameShortened(stack: string, key: string, service: ComposeReader): void {
  if (withoutTrailingSeparators(`${stack}_${key}`).length > OBJECT_NAME_MAX)
    service.warn(
      `name shortened to ${serviceName(stack, key)} because the limit is ${OBJECT_NAME_MAX} characters; other services can still reach it as ${key}`,
    )
}

/**
 * Checks the length of a name. The managers also check it, but only this check can report the line
 * number.
 */
function checkLength(kind: Kind, name: string, reader: ComposeReader): void {
  if (name.length > MAX_NAME_LENGTH[kind])
    reader.reportError(
      `name ${name} is too long (${name.length} characters, limit ${MAX_NAME_LENGTH[kind]}); shorten it, or set a shorter stack name with --name`,
    )
}

/** Warns about settings that have no effect on an external object. */
export function warnAboutExternalSettings(reader: ComposeReader): void {
  for (const [key] of reader.entries())
    if (key !== 'name' && key !== 'external' && !key.startsWith('x-'))
      reader.warn(`"${key}" has no effect on an external object`)
}
