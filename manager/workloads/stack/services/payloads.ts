// Secrets and configs are immutable, so changed content is stored as a new object with a new name,
// and services switch to that object. Swarm users do this manually with name suffixes, because
// Swarm's `stack deploy` rejects such a change.
import { createHmac } from 'node:crypto'
import {
  type ConfigSpec,
  type SecretSpec,
  type ServiceSpec,
  StackChange,
} from '../../../../proto/index.ts'
import { equal } from '../../../../runtime/equal.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import type { Tables, Tx } from '../../../state/store/types.ts'
import { labelled, partsOf, SOURCE_LABEL, declaredNameOf } from '../model/labels.ts'
import { requireOwnedByStack } from '../model/ownership.ts'
import { mapCertificateSecrets } from '../../../../services/routes/claims.ts'

const DIGEST_LENGTH = 8
/** The declared name is cut to this length, so that it is still valid with the digest suffix. */
const SOURCE_LENGTH = 55

export type PayloadKind = 'secret' | 'config'

export interface DeployedPayload {
  readonly id: string
  /** The name of the secret or config version that services use. */
  readonly version: string
  readonly change: StackChange
  readonly details: readonly string[]
}

/** Creates a new version of a secret or config, unless an existing one has the same content. */
export function deployPayload(
  tx: Tx,
  stack: string,
  kind: PayloadKind,
  part: { readonly name: string; readonly spec: SecretSpec | ConfigSpec; readonly newId: string },
): DeployedPayload {
  const { name, spec, newId: id } = part
  const [found] = tx.byName(kind, name)
  if (found) requireOwnedByStack(stack, kind, found)
  const { labels } = labelled(spec.annotations, stack, { [SOURCE_LABEL]: name })
  const versions = partsOf(tx, kind, stack).filter(each => declaredNameOf(each) === name)
  const same = versions.find(each => each.spec && sameContent(each.spec, spec))
  if (same) {
    const annotations = { name: nameOf(same) || name, labels }
    const kept = { id: same.id, version: annotations.name }
    if (equal(annotations, same.spec?.annotations))
      return { ...kept, change: StackChange.KEEP, details: [] }
    const relabelled = { ...same, spec: { ...same.spec, annotations } }
    tx.update(kind, relabelled as Tables[PayloadKind], { spec: true })
    return { ...kept, change: StackChange.CHANGE, details: ['labels'] }
  }
  const isFirst = versions.length === 0
  const key = tx.list('cluster')[0]?.rootCa?.keyPem ?? ''
  const version = isFirst ? name : versionName(name, spec.data, key)
  const annotations = { name: version, labels }
  const object = { id, meta: null, owner: '', spec: { ...spec, annotations } }
  tx.create(kind, object as Tables[PayloadKind])
  return { id, version, change: isFirst ? StackChange.ADD : StackChange.NEW_VERSION, details: [] }
}

/** Replaces the declared names of secrets and configs with the names of their current versions. */
export function withVersions(
  spec: ServiceSpec,
  { secret, config }: Readonly<Record<PayloadKind, ReadonlyMap<string, string>>>,
): ServiceSpec {
  const container = spec.task?.container
  if (!spec.task || !container) return spec
  const secrets = container.secrets.map(each => ({
    ...each,
    secretName: secret.get(each.secretName) ?? each.secretName,
  }))
  const configs = container.configs.map(each => ({
    ...each,
    configName: config.get(each.configName) ?? each.configName,
  }))
  const routes = mapCertificateSecrets(spec.routes, each => ({
    ...each,
    secretName: secret.get(each.secretName) ?? each.secretName,
  }))
  return { ...spec, routes, task: { ...spec.task, container: { ...container, secrets, configs } } }
}

/**
 * Returns a version's name: `source` with a suffix that is an HMAC of the content. A plain digest
 * would let anyone who can see the name brute-force a weak password, whereas the HMAC reveals
 * nothing without the key.
 */
export function versionName(source: string, data: Uint8Array, key: string): string {
  const digest = createHmac('sha256', key).update(data).digest('hex')
  return `${source.slice(0, SOURCE_LENGTH)}-${digest.slice(0, DIGEST_LENGTH)}`
}

function sameContent(a: SecretSpec | ConfigSpec, b: SecretSpec | ConfigSpec): boolean {
  return equal({ ...a, annotations: null }, { ...b, annotations: null })
}
