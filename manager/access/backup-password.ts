// A cluster backup contains every secret and the CA key, so its password must stay on the managers.
// Passwords are compared by value, because several secrets may be created from the same file.
import type { Cluster, Secret, TaskSpec } from '../../proto/index.ts'
import { memoized } from '../../runtime/collections.ts'
import { StatusError } from '../../runtime/errors.ts'
import { namesText } from '../../services/format/counted.ts'
import { backupsOf } from '../../services/backup/destinations.ts'
import { environmentOf } from '../../services/backup/repository.ts'
import { nameOf } from '../../services/kinds/object-names.ts'
import { ALL_STACKS } from '../../services/permissions/permissions.ts'
import { trusts } from '../state/name-binding.ts'
import { storedOwner } from '../state/owner.ts'
import type { ReadTx } from '../state/store/types.ts'
import type { Principal } from './principal.ts'

const PASSWORD = "the password of the cluster's backups"
export const ROTATION =
  'skein cluster backup --to NEW_DESTINATION --secret NEW_SECRET --every INTERVAL'

export interface SecretMounts {
  readonly what: string
  readonly before: TaskSpec | null | undefined
  readonly after: TaskSpec | null | undefined
  /** Whether the workload still runs the same program. */
  readonly isUnchanged: () => boolean
}

/**
 * Rejects a workload that would receive a current or former password. A workload that already
 * mounts one can be changed only by users who can back up the cluster themselves.
 * @throws StatusError FailedPrecondition
 */
export function requireMountableSecrets(
  tx: ReadTx,
  user: Principal | undefined,
  mounts: SecretMounts,
): void {
  const [cluster] = tx.list('cluster')
  if (!cluster?.backup) return
  const reserved = clusterSecrets(tx, cluster)
  // Otherwise, a limited role could use its own secrets to test guesses.
  const comparesValues = user?.rights.allowsAllStacks('deploy') ?? true
  for (const id of mountedIds(mounts.after)) {
    const secret = tx.get('secret', id)
    if (!reserved.some(each => each.id === id || (comparesValues && hasSamePassword(each, secret))))
      continue
    const mayKeep = (user?.rights.allowsAllStacks('cluster') ?? true) || mounts.isUnchanged()
    if (!mayKeep || !mountedIds(mounts.before).includes(id))
      throw reservedError(mounts.what, secret)
  }
}

/**
 * Rejects the current password for volume backups, whose secrets are sent to the volume's node.
 * @param before the secret that the same repository already uses
 * @throws StatusError FailedPrecondition
 */
export function requireVolumePassword(
  tx: ReadTx,
  what: string,
  secret: Secret | undefined,
  before?: Secret,
): void {
  if (hasSamePassword(secret, currentSecret(tx)) && !hasSamePassword(secret, before))
    throw reservedError(what, secret)
}

/**
 * Checks the secret of a cluster backup, and returns the new value of `backupSecretIds`.
 * @throws StatusError FailedPrecondition if a new password is available outside the managers
 */
export function reserveClusterSecret(tx: ReadTx, name: string): readonly string[] {
  const secret = tx.byName('secret', name)[0]
  if (!secret) throw new StatusError('NotFound', `secret ${name} not found`)
  const [cluster, current, owner] = [tx.cluster(), currentSecret(tx), storedOwner(secret)]
  const reject = (problem: string): never => {
    throw new StatusError(
      'FailedPrecondition',
      `secret ${nameOf(secret)} ${problem}; a cluster backup contains all secrets and the CA key, so create a secret with a separate RESTIC_PASSWORD`,
    )
  }
  if (secret.id !== current?.id && !trusts(tx.list('role'), ALL_STACKS, owner))
    reject(`belongs to stack ${owner}, which a limited role can deploy`)
  const users = hasSamePassword(secret, current) ? '' : passwordUsers(tx, secret)
  if (users !== '') reject(`contains a password that is used by ${users}`)
  return [...new Set([...clusterSecrets(tx, cluster), secret].map(({ id }) => id))]
}

/** Warns if the password is already shared. Only new uses are rejected. */
export function sharedPasswordWarnings(tx: ReadTx): readonly string[] {
  const users = passwordUsers(tx, currentSecret(tx))
  if (users === '') return []
  return [
    `${PASSWORD}, which contain all secrets and the CA key, is also used by ${users}; switch to a separate password with: ${ROTATION}`,
  ]
}

/** Warns if a volume's repository has the password. Other users of the password are not revealed. */
export function volumePasswordWarnings(tx: ReadTx, secret: string): readonly string[] {
  if (!hasSamePassword(tx.byName('secret', secret)[0], currentSecret(tx))) return []
  return [
    `secret ${secret} contains ${PASSWORD}, and is sent to the volume's node; give the cluster a separate password with: ${ROTATION}`,
  ]
}

/** Lists the workloads and volume backups that use the secret's password, or returns ''. */
function passwordUsers(tx: ReadTx, secret: Secret | undefined): string {
  const ids = new Set(
    tx.list('secret').flatMap(each => (hasSamePassword(each, secret) ? each.id : [])),
  )
  const isShared = (name: string): boolean =>
    tx.byName('secret', name).some(({ id }) => ids.has(id))
  const users = [
    ...(['service', 'container'] as const).flatMap(kind =>
      tx
        .list(kind)
        .filter(({ spec }) => mountedIds(spec?.task).some(id => ids.has(id)))
        .map(each => `${kind} ${nameOf(each)}`),
    ),
    ...tx
      .list('volume')
      .filter(volume => backupsOf(volume).some(each => isShared(each.secret)))
      .map(volume => `the backups of volume ${nameOf(volume)}`),
    ...tx
      .cluster()
      .backupTargets.filter(({ secretId }) => ids.has(secretId))
      .map(({ name }) => `backup target ${name}`),
  ]
  return namesText(users)
}

function reservedError(what: string, secret: Secret | undefined): StatusError {
  return new StatusError(
    'FailedPrecondition',
    `${what}: secret ${nameOf(secret)} contains ${PASSWORD}, which only managers may use; create a secret with a different RESTIC_PASSWORD`,
  )
}

function currentSecret(tx: ReadTx): Secret | undefined {
  return tx.byName('secret', tx.cluster().backup?.secret ?? '')[0]
}

function clusterSecrets(tx: ReadTx, { backupSecretIds }: Cluster): readonly Secret[] {
  return backupSecretIds.flatMap(id => tx.get('secret', id) ?? []).concat(currentSecret(tx) ?? [])
}

function mountedIds(task: TaskSpec | null | undefined): readonly string[] {
  return task?.container?.secrets.map(({ secretId }) => secretId) ?? []
}

function hasSamePassword(a: Secret | undefined, b: Secret | undefined): boolean {
  return !!a && !!b && passwordOf(a) !== '' && passwordOf(a) === passwordOf(b)
}

/** Stored objects never change, so each secret is parsed once. */
const passwordOf = memoized(
  ({ spec }: Secret): string =>
    environmentOf(spec?.data ?? new Uint8Array())['RESTIC_PASSWORD'] ?? '',
)
