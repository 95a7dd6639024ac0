// Reconstructs a container's create body as the client sent it. The engine receives different
// values for settings that the cluster implements, so the client's values are stored separately for
// `inspect` to show.
import { asObject } from '../../../runtime/json.ts'
import type { StandaloneContainerSpec } from '../../../proto/index.ts'
import { decodeUtf8 } from '../../../runtime/decode.ts'
import { equal } from '../../../runtime/equal.ts'
import type { Json } from '../json.ts'

/**
 * Returns the fields of `requested` that are different or missing in `given`. HostConfig is
 * compared field by field.
 */
export function changedFields(requested: Json, given: Json): Json {
  const { HostConfig: host, ...rest } = requested
  const changed = differing(rest, given)
  const changedHost = differing(asObject(host), asObject(given['HostConfig']))
  return { ...changed, ...(Object.keys(changedHost).length > 0 && { HostConfig: changedHost }) }
}

/**
 * Reconstructs the create body that the client originally sent. Older containers have no stored
 * record of how it differs from the engine's body, so the engine's body is returned for them.
 */
export function clientBody({
  engineConfig,
  asked: requested,
}: Pick<StandaloneContainerSpec, 'asked' | 'engineConfig'>): Json {
  const [given, changed] = [parsed(engineConfig), parsed(requested)]
  const host = { ...asObject(given['HostConfig']), ...asObject(changed['HostConfig']) }
  return { ...given, ...changed, HostConfig: host }
}

/** Returns the body that is sent to the engine, without the fields that the agent adds. */
export function engineBody({ engineConfig }: Pick<StandaloneContainerSpec, 'engineConfig'>): Json {
  return parsed(engineConfig)
}

function differing(requested: Json, given: Json): Json {
  return Object.fromEntries(
    Object.entries(requested).filter(([key, value]) => !equal(value ?? null, given[key] ?? null)),
  )
}

function parsed(bytes: Uint8Array): Json {
  return bytes.length === 0 ? {} : asObject(JSON.parse(decodeUtf8(bytes)))
}
