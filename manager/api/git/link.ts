// Creates a Git link, or changes its settings.
import { make } from '../../../proto/codec.ts'
import {
  type GitLink,
  type GitLinkSpec,
  type GitSecrets,
  type LinkGitRequest,
  type LinkGitResponse,
  v1,
} from '../../../proto/index.ts'
import type { Caller } from '../../../proto/service.ts'
import { equal } from '../../../runtime/equal.ts'
import { failedPrecondition, StatusError } from '../../../runtime/errors.ts'
import { newId } from '../../../runtime/random.ts'
import { namesText } from '../../../services/format/counted.ts'
import { newSigningSecret } from '../../../services/format/standard-webhooks.ts'
import { givenWebhookSecret, nonTokenKind } from '../../../services/git/keys.ts'
import { gitSecretsIn, mergeGitSecrets, NO_GIT_SECRETS } from '../../../services/git/secrets.ts'
import { normalizeGitSpec } from '../../../services/git/spec.ts'
import { parseGitUrl, splitHttpsUser } from '../../../services/git/url.ts'
import { nameOf, specName } from '../../../services/kinds/object-names.ts'
import { hostAccessOf } from '../../access/container-access.ts'
import {
  authorizedSourceSecret,
  missingLinkRole,
  requireLinkAccess,
  requireUnmountedSource,
} from '../../access/git-links.ts'
import { type Principal, permissionsOf, userOf } from '../../access/principal.ts'
import { withoutPreparation, withPin } from '../../git/attempt.ts'
import { pinAfterChange } from '../../git/pin.ts'
import type { ReadTx } from '../../state/store/types.ts'
import type { ControlDeps } from '../deps.ts'
import { checkSequence } from '../sequence.ts'
import { type SshSetup, setUpSsh } from './ssh.ts'
import { linkStatus } from './status.ts'
import { servicesOf } from '../../revisions/stacks.ts'

const LINKS_MAX = 500

/** What a request makes of a link, before any key is generated. */
interface LinkDraft {
  readonly stored: GitLink | undefined
  readonly spec: GitLinkSpec
  readonly secrets: GitSecrets
  readonly sourceSecretId: string
  /** Whether the link now points to another server or repository. */
  readonly isMoved: boolean
}

export async function linkGit(
  deps: ControlDeps,
  request: LinkGitRequest,
  caller: Caller,
): Promise<LinkGitResponse> {
  const { store, clock, random } = deps
  const ownSecret = givenWebhookSecret(request)
  const draftIn = (tx: ReadTx): LinkDraft => {
    const user = userOf(tx, caller, clock.now())
    const draft = draftOf(tx, user, request)
    requireLinkAccess(tx, user, draft, request.renewWebhookSecret || ownSecret !== '')
    if (request.secret !== '') requireUnmountedSource(tx, draft.sourceSecretId)
    return draft
  }
  const draft = store.view(draftIn)
  const ssh = await sshOf(deps, draft)
  const isRenewed = request.renewWebhookSecret || !draft.stored
  const webhookSecret = ownSecret || (isRenewed ? newSigningSecret(random) : '')
  const fresh = make(v1.GitLink, { id: newId(random), credentialId: newId(random) })
  const roleId = newId(random)
  const { link, notices } = await store.update(tx => {
    const { stored, spec, secrets, sourceSecretId, isMoved } = draftIn(tx)
    if (stored?.meta?.specVersion !== draft.stored?.meta?.specVersion)
      throw new StatusError('Aborted', `the Git link of ${specName(spec)} was changed; try again`)
    const base = withoutPreparation(stored ?? fresh, 'the settings were changed', clock.now())
    const isSameBranch = !isMoved && stored?.spec?.branch === spec.branch
    const next: GitLink = {
      ...base,
      spec: { ...spec, hostKeys: ssh?.hostKeys ?? spec.hostKeys },
      secrets: {
        ...secrets,
        sshKey: ssh?.privateKey ?? secrets.sshKey,
        webhookSecret: webhookSecret || secrets.webhookSecret,
      },
      publicKey: ssh?.publicKey ?? (secrets.sshKey === '' ? '' : base.publicKey),
      sourceSecretId,
      generation: base.generation + 1,
      head: isSameBranch ? base.head : '',
      ...((isMoved || spec.status === '') && { reports: [], reportError: '' }),
    }
    const role = missingLinkRole(tx, spec)
    if (role) tx.create('role', make(v1.Role, { id: roleId, spec: role }))
    const choice = stored && pinAfterChange(tx, stored, next, givesVariables(request))
    if (choice) tx.update('link', withPin(next, choice.pin), { spec: true })
    else tx.create('link', next)
    return { link: next, notices: choice?.warnings ?? [] }
  })
  deps.gitLinks?.()?.poller.request(link.id)
  return {
    status: store.view(tx => linkStatus(deps, tx, tx.get('link', link.id) ?? link)),
    created: !draft.stored,
    webhookSecret,
    generatedKey: ssh !== undefined && draft.secrets.sshKey === '',
    pinnedFingerprints: ssh?.pinned ?? [],
    warnings: [...store.view(tx => warningsOf(tx, draft)), ...notices],
  }
}

function draftOf(tx: ReadTx, user: Principal | undefined, request: LinkGitRequest): LinkDraft {
  const given = request.spec ?? make(v1.GitLinkSpec, {})
  const [stored] = tx.byName('link', specName(given))
  const spec = normalizeGitSpec(withoutStaleHostKeys(given, stored?.spec))
  if (stored && request.specVersion !== 0) checkSequence('link', stored, request.specVersion)
  if (!stored && tx.list('link').length >= LINKS_MAX)
    throw new StatusError('ResourceExhausted', `a cluster can have at most ${LINKS_MAX} Git links`)
  const isMoved = !!stored && (stored.spec?.url !== spec.url || stored.spec.apiUrl !== spec.apiUrl)
  const before = stored?.secrets ?? NO_GIT_SECRETS
  const variables = Object.entries(before.variables).filter(
    ([name]) => !request.removedVariables.includes(name),
  )
  const kept = {
    ...before,
    variables: Object.fromEntries(variables),
    ...(isMoved && { token: '', username: '' }),
    ...(stored?.spec?.url !== spec.url && { sshKey: '' }),
  }
  const source =
    request.secret === '' ? undefined : authorizedSourceSecret(tx, user, stored, request.secret)
  const copied = source?.spec ? gitSecretsIn(nameOf(source), source.spec.data) : NO_GIT_SECRETS
  const inUrl = { ...NO_GIT_SECRETS, username: splitHttpsUser(given.url.trim()).username }
  const secrets = [inUrl, copied, request.secrets ?? NO_GIT_SECRETS].reduce(mergeGitSecrets, kept)
  if (spec.status !== '' && secrets.token === '')
    throw new StatusError('InvalidArgument', 'commit statuses need a token; pass --token-file')
  if (secrets.sshKey !== '' && parseGitUrl(spec.url).protocol !== 'ssh')
    throw new StatusError('InvalidArgument', 'an SSH key needs an SSH URL, such as git@HOST:PATH')
  const sourceSecretId = source?.id ?? stored?.sourceSecretId ?? ''
  return { stored, spec, secrets, sourceSecretId, isMoved }
}

function givesVariables({ secrets, removedVariables, secret }: LinkGitRequest): boolean {
  return secret !== '' || [...Object.keys(secrets?.variables ?? {}), ...removedVariables].length > 0
}

/** A client that changes only the URL sends back the host keys of the previous server. */
function withoutStaleHostKeys(
  spec: GitLinkSpec,
  before: GitLinkSpec | null | undefined,
): GitLinkSpec {
  if (!before || !equal(spec.hostKeys, before.hostKeys)) return spec
  const serverOf = ({ url }: GitLinkSpec): unknown => ({ ...parseGitUrl(url.trim()), path: '' })
  return equal(serverOf(spec), serverOf(before)) ? spec : { ...spec, hostKeys: [] }
}

/** Returns undefined if the link does not use SSH, or nothing about SSH has changed. */
async function sshOf(
  { git }: ControlDeps,
  { stored, spec, secrets }: LinkDraft,
): Promise<SshSetup | undefined> {
  if (parseGitUrl(spec.url).protocol !== 'ssh') return undefined
  const before = [stored?.secrets?.sshKey, stored?.spec?.hostKeys]
  if (equal(before, [secrets.sshKey, spec.hostKeys])) return undefined
  if (!git) throw failedPrecondition('this manager cannot run git')
  return setUpSsh(git, spec, secrets.sshKey)
}

function warningsOf(tx: ReadTx, { stored, spec, secrets, isMoved }: LinkDraft): readonly string[] {
  const name = specName(spec)
  // Unchanged services need no permission, so the first deploy would not reveal this.
  const denied = permissionsOf(tx, spec.roles).allows('host', name)
    ? []
    : servicesOf(tx, name).filter(service => hostAccessOf(tx, 'service', service).length > 0)
  const misplaced = nonTokenKind(secrets.token)
  return [
    misplaced !== undefined &&
      `the stored token is ${misplaced}, and is not used; an earlier version may have sent it to the Git server, so replace it`,
    isMoved &&
      !!stored?.secrets?.token &&
      secrets.token === '' &&
      'the stored token was discarded, because the URL has changed',
    !stored &&
      tx.byName('stack', name).length > 0 &&
      `stack ${name} already exists; services that the repository lacks will be removed, and variables that are not in it must be given with --env-file`,
    denied.length > 0 &&
      `commits that change ${namesText(denied.map(nameOf))} will be rejected, because host access requires the "host" permission; give the link a role that has it (--role)`,
  ].filter(text => text !== false)
}
