// Secrets and configs. Their content is immutable, and services refer to them.
import { make } from '../../proto/codec.ts'
import {
  type ConfigSpec,
  type CreateConfigRequest,
  type CreateSecretRequest,
  type SecretSpec,
  type TaskSpec,
  v1,
} from '../../proto/index.ts'
import { failedPrecondition, StatusError } from '../../runtime/errors.ts'
import { equal } from '../../runtime/equal.ts'
import { newId } from '../../runtime/random.ts'
import { specName } from '../../services/kinds/object-names.ts'
import { validateConfig, validateSecret } from '../../services/spec/validate.ts'
import { type ReadTx, type Tables } from '../state/store/types.ts'
import { backupSecrets } from '../data/volumes/backup/secrets.ts'
import { normalizeSecretSpec } from '../workloads/admission/secret.ts'
import type { ControlDeps } from './deps.ts'
import { type ObjectResponse, responseWith } from './objects.ts'
import { checkSequence, readCommitted, requireSpec } from './sequence.ts'
import { requireUnused, usersOf, endWatchesUsing } from './usage.ts'
import { allClaims } from '../routes/claims.ts'
import { routeId } from '../../services/routes/identity.ts'

type Payloads = Pick<Tables, 'secret' | 'config'>
type Spec<K extends keyof Payloads> = NonNullable<Payloads[K]['spec']>

/** Creates a secret. Only its labels can be changed later, and the API never returns its data. */
export async function createSecret(
  { store, random }: ControlDeps,
  request: CreateSecretRequest,
): Promise<ObjectResponse<'secret'>> {
  const spec = normalizeSecretSpec(requireSpec(request.spec, 'secret create'))
  const id = newId(random)
  await store.update(tx => tx.create('secret', { ...make(v1.Secret, { id }), spec }))
  return responseWith('secret', readCommitted(store, 'secret', id))
}

/** Creates a config. Only its labels can be changed later. */
export async function createConfig(
  { store, random }: ControlDeps,
  request: CreateConfigRequest,
): Promise<ObjectResponse<'config'>> {
  const spec = requireSpec(request.spec, 'config create')
  validateConfig(spec)
  const id = newId(random)
  await store.update(tx => tx.create('config', { ...make(v1.Config, { id }), spec }))
  return responseWith('config', readCommitted(store, 'config', id))
}

/**
 * Replaces the labels of a secret or config. If the request omits the data, the stored data is
 * kept.
 *
 * @throws StatusError InvalidArgument if anything other than the labels would change, or Aborted if
 * the spec version is outdated
 */
export async function updatePayload<K extends keyof Payloads>(
  deps: ControlDeps,
  kind: K,
  request: { readonly id: string; readonly specVersion: number; readonly spec: Spec<K> | null },
): Promise<ObjectResponse<K>> {
  const requested = requireSpec(request.spec, `${kind} ${request.id}`)
  const id = await deps.store.update(tx => {
    const object: Payloads[K] = tx.resolve(kind, request.id)
    checkSequence(kind, object, request.specVersion)
    const before = object.spec
    const labels = requested.annotations?.labels ?? {}
    const name = specName(before)
    const data = requested.data.length > 0 ? requested.data : (before?.data ?? requested.data)
    const spec = { ...requested, data }
    if (!equal(spec, before && { ...before, annotations: { name, labels } })) {
      throw new StatusError(
        'InvalidArgument',
        `${kind} ${name || object.id}: only updates to labels are allowed; create a new ${kind} and update the services to use it`,
      )
    }
    if (kind === 'secret') validateSecret(spec as SecretSpec)
    else validateConfig(spec as ConfigSpec)
    tx.update(kind, { ...object, spec } as Tables[K], { spec: true })
    return object.id
  })
  return responseWith(kind, readCommitted(deps.store, kind, id))
}

/**
 * @throws StatusError FailedPrecondition if a service, an active task, a route or a backup uses the
 * secret or config
 */
export async function removePayload(
  deps: ControlDeps,
  kind: keyof Payloads,
  request: { readonly id: string },
): Promise<object> {
  const usesRemoved = await deps.store.update(tx => {
    const { id, spec } = tx.resolve(kind, request.id)
    const uses = ({ container }: TaskSpec): boolean =>
      kind === 'secret'
        ? (container?.secrets ?? []).some(({ secretId }) => secretId === id)
        : (container?.configs ?? []).some(({ configId }) => configId === id)
    requireUnused(deps, tx, `${kind} ${specName(spec) || id}`, usersOf(tx, uses))
    const user =
      kind === 'secret' ? (backupSecrets(tx).get(id) ?? routeUsing(deps, tx, id)) : undefined
    if (user !== undefined)
      throw failedPrecondition(`secret ${spec?.annotations?.name} is in use by ${user}`)
    tx.delete(kind, id)
    return uses
  })
  await endWatchesUsing(deps.store, ({ task }) => task !== null && usesRemoved(task))
  return {}
}

/** Describes a route whose certificate is in the secret, if there is one. */
function routeUsing({ permits }: ControlDeps, tx: ReadTx, secretId: string): string | undefined {
  for (const { kind, name, owner, routes, heldRoutes } of allClaims(tx))
    for (const route of [...routes, ...heldRoutes])
      if (route.certificate.some(each => each.secretId === secretId))
        return permits?.('view', owner) === false
          ? 'another stack'
          : `route ${routeId(route)} of ${kind} ${name}`
  return undefined
}
