// Separates secret values from public values, based on the field declarations in
// services/permissions.
import type { Kind, StoreObject } from '../../../manager/state/store/types.ts'
import { type MessageType, infoOf, make } from '../../../proto/codec.ts'
import { type StandaloneContainer, v1 } from '../../../proto/index.ts'
import { CONTAINER_CREATE } from '../../../services/permissions/docker-container.ts'
import { canonical, hidden } from '../../../services/permissions/docker-field.ts'
import { HIDDEN } from '../../../services/permissions/field.ts'
import { KINDS } from '../../../services/kinds/descriptors.ts'
import { hide } from '../../../services/kinds/redact.ts'
import { type FieldValue, fieldOf } from './fields.ts'

/**
 * Only this many leading bytes of secret data are checked, because more would not fit in an audit
 * message.
 */
const MAX_DATA_BYTES = 1_000

const typeNamed = (name: string | undefined): MessageType => v1[name as 'Task']
const typeOf = (kind: Kind): MessageType => typeNamed(infoOf(v1.StoreAction).nested[kind])

/**
 * Maps a spec type to its object kind, such as `ServiceSpec` to `service`. Revisions are excluded
 * because they only hold a copy of another kind's spec.
 */
const KIND_OF_SPEC = new Map(
  KINDS.filter(kind => kind !== 'revision').map(kind => [
    infoOf(typeOf(kind)).nested['spec'],
    kind,
  ]),
)

/**
 * Returns the stored object together with the redacted copy that a caller without the "secrets"
 * permission sees.
 */
export function valueOf(kind: Kind, object: StoreObject | undefined): FieldValue {
  const shown = object && hide(kind, object)
  if (kind !== 'container' || !object) return { stored: object, shown }
  return {
    stored: withParsedBody(object as StandaloneContainer, body => body),
    shown: withParsedBody(shown as StandaloneContainer, body => hidden(CONTAINER_CREATE, body)),
  }
}

/**
 * Parses the `docker run` settings, which are stored as JSON. Drops the `asked` field, which only
 * duplicates some of them.
 */
function withParsedBody(container: StandaloneContainer, map: (body: unknown) => unknown): object {
  const json = Buffer.from(container.spec?.engineConfig ?? []).toString('utf8')
  const engineConfig = map(canonical(CONTAINER_CREATE, JSON.parse(json || '{}')))
  return { ...container, spec: { ...container.spec, engineConfig, asked: null } }
}

/** Returns the secret values from all specs in a request. */
export function secretsOf(type: MessageType, message: unknown): readonly string[] {
  const { name, nested } = infoOf(type)
  const kind = KIND_OF_SPEC.get(name)
  if (kind) {
    const object = make(typeOf(kind), { spec: message } as never) as StoreObject
    return hiddenValues(valueOf(kind, object))
  }
  return Object.entries(nested).flatMap(([field, inner]) =>
    [(message as Record<string, unknown>)[field] ?? []]
      .flat()
      .flatMap(item => secretsOf(typeNamed(inner), item)),
  )
}

function hiddenValues(value: FieldValue): readonly string[] {
  const { stored, shown } = value
  if (stored === shown || stored === null) return []
  if (stored instanceof Uint8Array)
    return [Buffer.from(stored.subarray(0, MAX_DATA_BYTES)).toString('utf8')].filter(Boolean)
  if (typeof stored === 'object')
    return Object.keys(stored).flatMap(key => hiddenValues(fieldOf(value, key)))
  if (typeof stored !== 'string') return []
  // In `NAME=(hidden)`, only the value is secret. The name stays public.
  return [stored.slice(Math.max(0, String(shown).lastIndexOf(HIDDEN)))]
}
