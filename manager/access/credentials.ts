import { API_NAME_LABEL } from '../../proto/certificate.ts'
import { make } from '../../proto/codec.ts'
import {
  type CreateCredentialResponse,
  type Credential,
  CredentialKind,
  type CredentialSpec,
  v1,
} from '../../proto/index.ts'
import { formatUserToken, hashOfSecret } from '../../proto/user-token.ts'
import type { Caller } from '../../proto/service.ts'
import { StatusError } from '../../runtime/errors.ts'
import { newId, type Random } from '../../runtime/random.ts'
import { limitReached, resourceLimit } from '../../runtime/resources.ts'
import { redact } from '../../services/kinds/redact.ts'
import { nameOf } from '../../services/kinds/object-names.ts'
import { originsOf } from '../../services/net/origin.ts'
import { resolve } from '../state/store/lookup.ts'
import type { ReadTx, Tx } from '../state/store/types.ts'
import { apiNameOf } from './api-names.ts'
import { issueUserCertificate } from './certificate.ts'
import { type AccessDeps, requireGrantableRoles } from './deps.ts'
import { isOwnCredential, lineageOf, ownCredential } from './own-credentials.ts'
import { type Principal, userOf } from './principal.ts'
import { requireEverywhere } from './require.ts'
import { checkRoles } from './roles.ts'

/** How long a login code from `skein ui` is valid. */
const CODE_MS = 60_000
const CERTIFICATE_MS = 365 * 24 * 3_600_000
/** Maximum number of tokens and certificates that a caller may create for itself. */
const MAX_OWN = 50
const MAX_OWN_NETWORKS = 100
const NAME = /^[a-z0-9][\w.@+-]{0,199}$/i

/** Creates the secret of a credential: 256 random bits in base 36. */
export function newSecret(random: Random): string {
  const value = BigInt(`0x${Buffer.from(random.bytes(32)).toString('hex')}`)
  return value.toString(36).padStart(50, '0')
}

export function listCredentials(
  { store, clock }: AccessDeps,
  caller: Caller,
): { credentials: Credential[] } {
  const credentials = store.view(tx => managedBy(tx, userOf(tx, caller, clock.now())))
  return { credentials: credentials.map(each => redact('credential', each)) }
}

/** @param principal the caller, or undefined if the caller is root */
function managedBy(tx: ReadTx, principal: Principal | undefined): readonly Credential[] {
  const all = tx.list('credential')
  if (!principal || principal.rights.allowsAllStacks('people')) return all
  return all.filter(each => isOwnCredential(tx, principal, each))
}

/** @throws StatusError InvalidArgument, NotFound (user, role), AlreadyExists, PermissionDenied */
export async function createCredential(
  deps: AccessDeps,
  request: { readonly spec: CredentialSpec | null; readonly csrPem: string },
  caller: Caller,
): Promise<CreateCredentialResponse> {
  const { store, clock, random } = deps
  const requested = request.spec ?? make(v1.CredentialSpec, {})
  const nowMs = clock.now()
  checkSpec(requested, nowMs)
  const [id, secret] = [newId(random), newSecret(random)]
  const isCertificate = requested.kind === CredentialKind.CERTIFICATE
  const authorized = (tx: ReadTx): Planned => plan(tx, userOf(tx, caller, nowMs), requested, nowMs)
  const cluster = store.view(tx => tx.cluster())
  const { expiresAtMs } = store.view(authorized).spec
  const certificatePem = isCertificate
    ? await issueUserCertificate({ random, nowMs }, cluster, {
        id,
        csrPem: request.csrPem,
        expiresAtMs,
      })
    : ''
  const credential = await store.update(tx => {
    removeExpired(tx, nowMs)
    const { spec, parentId } = authorized(tx)
    const limit = resourceLimit(deps.registry, 'credentials')
    if (spec.kind !== CredentialKind.LOGIN_CODE && tx.list('credential').length >= limit)
      throw limitReached('credentials', limit)
    const secretHash = isCertificate ? new Uint8Array() : hashOfSecret(secret)
    const created = make(v1.Credential, { id, spec, secretHash, parentId })
    tx.create('credential', created)
    return created
  })
  const digest = requested.kind === CredentialKind.TOKEN ? (cluster.rootCa?.digest ?? '') : ''
  return {
    credential: redact('credential', credential),
    secret: isCertificate ? '' : formatUserToken({ id, secret, digest }),
    certificatePem,
    rootPem: cluster.rootCa?.certificatePem ?? '',
  }
}

type Planned = Pick<Credential, 'parentId'> & { readonly spec: CredentialSpec }

/** Authorizes the request, and returns what will be stored. */
function plan(
  tx: ReadTx,
  principal: Principal | undefined,
  requested: CredentialSpec,
  nowMs: number,
): Planned {
  const isOwn = principal !== undefined && isForCaller(principal, requested)
  const { spec, parentId } = isOwn
    ? ownCredential(principal, requested)
    : { spec: delegated(tx, principal, requested), parentId: '' }
  const siblings = siblingsOf(tx, { spec, parentId }, nowMs)
  if (isOwn) requireWithinQuota(spec, siblings)
  const name = spec.annotations?.name
  const hasSameName = (other: CredentialSpec | null): boolean =>
    other?.kind === CredentialKind.TOKEN && other.annotations?.name === name
  if (spec.kind === CredentialKind.TOKEN && siblings.some(each => hasSameName(each.spec)))
    throw new StatusError('AlreadyExists', `token ${name} already exists`)
  const expiresAtMs =
    spec.kind === CredentialKind.LOGIN_CODE
      ? nowMs + CODE_MS
      : spec.kind === CredentialKind.CERTIFICATE && requested.expiresAtMs === 0
        ? Math.min(nowMs + CERTIFICATE_MS, spec.expiresAtMs || Infinity)
        : spec.expiresAtMs
  const apiName = apiNameOf(requested)
  const annotations = apiName
    ? { name: name ?? '', labels: { ...spec.annotations?.labels, [API_NAME_LABEL]: apiName } }
    : spec.annotations
  return { spec: { ...spec, annotations, expiresAtMs }, parentId }
}

/**
 * Whether the caller is creating a credential for itself. Login codes are excluded, because the
 * resulting session would not be subject to the restrictions of the caller's token.
 */
function isForCaller(principal: Principal, { kind, userId, roles }: CredentialSpec): boolean {
  if (kind !== CredentialKind.TOKEN && kind !== CredentialKind.CERTIFICATE) return false
  if (userId === '') return roles.length === 0
  const ownId = principal.credential.spec?.userId ?? ''
  if (ownId === '' || principal.rights.allowsAllStacks('people')) return false
  return userId === ownId || userId.toLowerCase() === principal.name.toLowerCase()
}

/**
 * Checks that the caller may issue a credential for any user or set of roles, which requires the
 * `people` permission.
 */
function delegated(
  tx: ReadTx,
  principal: Principal | undefined,
  spec: CredentialSpec,
): CredentialSpec {
  const owner = spec.userId === '' ? `the roles ${spec.roles.join(', ')}` : `user ${spec.userId}`
  const what =
    spec.kind === CredentialKind.LOGIN_CODE
      ? 'creating a login link'
      : `creating a credential for ${owner}`
  if (principal) requireEverywhere(principal, 'people', what)
  const owned = withOwner(tx, spec)
  requireGrantableRoles(tx, principal, rolesOf(tx, owned))
  return owned
}

function rolesOf(tx: ReadTx, spec: CredentialSpec | null): readonly string[] {
  return (spec?.userId ? tx.get('user', spec.userId)?.spec?.roles : spec?.roles) ?? []
}

/**
 * Returns the tokens and certificates that have the same owner as the new credential. Token names
 * must be unique within this set.
 */
function siblingsOf(tx: ReadTx, planned: Planned, nowMs: number): readonly Credential[] {
  const ownerOf = ({ spec, parentId }: Pick<Credential, 'parentId' | 'spec'>): string => {
    const parent = parentId === '' ? undefined : tx.get('credential', parentId)
    return spec?.userId || (parent && lineageOf(tx, parent).at(-1)?.id) || ''
  }
  const owner = ownerOf(planned)
  return tx
    .list('credential')
    .filter(each => each.spec?.kind !== CredentialKind.SESSION && !isExpired(each, nowMs))
    .filter(each => ownerOf(each) === owner)
}

function requireWithinQuota({ networks }: CredentialSpec, siblings: readonly Credential[]): void {
  if (networks.length > MAX_OWN_NETWORKS)
    throw new StatusError('InvalidArgument', `too many networks (limit ${MAX_OWN_NETWORKS})`)
  if (siblings.length >= MAX_OWN)
    throw new StatusError(
      'ResourceExhausted',
      `you have too many tokens and certificates (limit ${MAX_OWN}); remove one: skein token rm NAME`,
    )
}

function checkSpec(
  { kind, annotations, networks, expiresAtMs }: CredentialSpec,
  nowMs: number,
): void {
  const fail = (problem: string): never => {
    throw new StatusError('InvalidArgument', problem)
  }
  const name = annotations?.name ?? ''
  if (kind === CredentialKind.SESSION) fail('a session can only be created by logging in')
  const isNamed =
    kind === CredentialKind.TOKEN || (kind === CredentialKind.CERTIFICATE && name !== '')
  if (isNamed && !NAME.test(name))
    fail(
      `invalid token name "${name.slice(0, 200)}": only letters, digits and . _ @ + - are allowed`,
    )
  if (expiresAtMs !== 0 && expiresAtMs <= nowMs) fail('the expiry time is in the past')
  const invalid = networks.find(network => originsOf([network]) === undefined)
  if (invalid !== undefined)
    fail(`"${invalid.slice(0, 100)}" is not a valid CIDR (for example 10.0.0.0/8)`)
}

/**
 * Replaces the user name in the spec with the user ID. By default, a user's credential is named
 * after the user.
 */
function withOwner(tx: ReadTx, spec: CredentialSpec): CredentialSpec {
  if (spec.userId === '') {
    if (spec.roles.length === 0)
      throw new StatusError('InvalidArgument', 'specify a user or at least one role')
    checkRoles(tx, spec.roles)
    return spec
  }
  const user = tx.resolve('user', spec.userId)
  const name = spec.annotations?.name || nameOf(user)
  return { ...spec, userId: user.id, roles: [], annotations: { name, labels: {} } }
}

function isExpired({ spec }: Credential, nowMs: number): boolean {
  return spec !== null && spec.expiresAtMs !== 0 && spec.expiresAtMs <= nowMs
}

/** Removes expired credentials, and those whose creator was removed. */
export function removeExpired(tx: Tx, nowMs: number): void {
  const isOrphan = (each: Credential): boolean => lineageOf(tx, each).at(-1)?.parentId !== ''
  const invalid = tx.list('credential').filter(each => isExpired(each, nowMs) || isOrphan(each))
  for (const { id } of invalid) tx.delete('credential', id)
}

/**
 * Closes a session, or revokes a token or certificate. Credentials that depend on it are removed
 * too.
 */
export async function removeCredential(
  { store, clock }: AccessDeps,
  request: { readonly id: string },
  caller: Caller,
): Promise<object> {
  await store.update(tx => {
    const principal = userOf(tx, caller, clock.now())
    const { id, spec } = resolveAmong(tx, managedBy(tx, principal), request.id)
    requireGrantableRoles(tx, principal, rolesOf(tx, spec))
    const link = tx.list('link').find(({ credentialId }) => credentialId === id)
    if (link)
      throw new StatusError(
        'FailedPrecondition',
        `this token belongs to a Git link; to revoke it, run: skein git unlink ${nameOf(link)}`,
      )
    const revoked = tx
      .list('credential')
      .filter(each => lineageOf(tx, each).some(ancestor => ancestor.id === id))
    for (const each of revoked) tx.delete('credential', each.id)
  })
  return {}
}

/**
 * Resolves a reference among the given credentials only, so that other credentials cannot match it
 * or make it ambiguous. A token with its own roles takes precedence over user-created tokens with
 * the same name, so that users cannot block its revocation by reusing the name.
 */
function resolveAmong(tx: ReadTx, among: readonly Credential[], reference: string): Credential {
  const ids = new Set(among.map(({ id }) => id))
  const view: Pick<ReadTx, 'byName' | 'get'> = {
    get: (kind, id) => (ids.has(id) ? tx.get(kind, id) : undefined),
    byName: (kind, name) => tx.byName(kind, name).filter(({ id }) => ids.has(id)),
  }
  const shared = view
    .byName('credential', reference)
    .filter(
      ({ spec, parentId }) => spec?.kind === CredentialKind.TOKEN && !spec.userId && !parentId,
    )
  const [first] = ids.has(reference) || shared.length > 1 ? [] : shared
  return first ?? resolve(view, () => ids, 'credential', reference)
}

/**
 * Records when credentials were last used. Several managers report these times, so a time older
 * than the stored one is ignored.
 */
export async function noteUse(
  { store }: AccessDeps,
  request: { readonly uses: readonly { id: string; atMs: number; from: string }[] },
): Promise<object> {
  await store.batch(request.uses, (tx, { id, atMs, from }) => {
    const credential = tx.get('credential', id)
    if (credential && credential.lastUsedAtMs < atMs)
      tx.update('credential', { ...credential, lastUsedAtMs: atMs, lastUsedFrom: from })
  })
  return {}
}
