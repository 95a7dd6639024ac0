// Creates, lists and removes backup targets. They are stored in the cluster object.
import type { BackupTarget, CreateBackupTargetRequest } from '../../../../proto/index.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { checkObjectName } from '../../../../services/kinds/names.ts'
import { matches } from '../../../../services/permissions/permissions.ts'
import { isStackPattern } from '../../../access/built-in-roles.ts'
import { ownerOf } from '../../../state/owner.ts'
import { directoryOn } from '../../../../services/data/bound-volume.ts'
import { nameOf } from '../../../state/store/kinds.ts'
import type { ReadTx, Tx } from '../../../state/store/types.ts'
import { environmentOf, locationOf } from '../../../../services/backup/repository.ts'
import type { ControlDeps } from '../../deps.ts'
import { type BackedUpData, diskWarnings, passwordWarnings } from './warnings.ts'
import { requireVolumePassword } from '../../../access/backup-password.ts'
import { lacksPassword } from '../../../../services/backup/password.ts'
import { missingPassword } from '../../../data/volumes/backup/default-password.ts'

const RESERVED_NAME = 'cluster'
/** These limits ensure that all backup targets fit in one transaction. */
const MAX_TARGETS = 32
const MAX_PATTERNS = 100
const MAX_REPOSITORY_LENGTH = 1000
const PASSWORD_IN_URL = /\/\/[^/]*:[^/]*@/

/** @throws StatusError InvalidArgument, AlreadyExists, or NotFound if the secret does not exist */
export async function createBackupTarget(
  deps: ControlDeps,
  request: CreateBackupTargetRequest,
): Promise<{ warnings: readonly string[] }> {
  const { store } = deps
  validate(request)
  const { name, secret, stacks } = request
  const repository = locationOf(request.repository)
  const environment = await store.update(tx => {
    const cluster = tx.cluster()
    if (cluster.backupTargets.some(other => other.name === name))
      throw new StatusError('AlreadyExists', `backup target ${name} already exists`)
    if (cluster.backupTargets.length >= MAX_TARGETS)
      throw new StatusError(
        'ResourceExhausted',
        `a cluster can have at most ${MAX_TARGETS} backup targets; remove one first`,
      )
    const secretId = secret === '' ? '' : requirePrivateSecret(tx, secret)
    requireVolumePassword(tx, `backup target ${name}`, tx.get('secret', secretId))
    const variables = environmentOf(tx.get('secret', secretId)?.spec?.data ?? new Uint8Array())
    if (lacksPassword(repository, variables))
      throw missingPassword(`backup target ${name}: backups to ${repository}`, 'set --secret to')
    const backupTargets = [...cluster.backupTargets, { name, repository, secretId, stacks }]
    tx.update('cluster', { ...cluster, backupTargets })
    return variables
  })
  const onSameDisk = await diskWarnings(deps, repository, store.view(dataOfNodes))
  return { warnings: [...passwordWarnings(environment), ...onSameDisk] }
}

/** Returns one volume per node. For a node without volumes, its state directory is used instead. */
function dataOfNodes(tx: ReadTx): readonly BackedUpData[] {
  const volumes = new Map(
    tx
      .list('volume')
      .flatMap(volume =>
        volume.copies.map(
          ({ nodeId }) =>
            [nodeId, directoryOn(volume, nodeId) ?? nameOf('volume', volume)] as const,
        ),
      ),
  )
  return tx.list('node').map(({ id }) => ({ nodeId: id, volume: volumes.get(id) ?? '' }))
}

export async function listBackupTargets({
  store,
}: ControlDeps): Promise<{ targets: readonly BackupTarget[] }> {
  return { targets: store.view(tx => tx.cluster().backupTargets) }
}

/**
 * Removes a backup target. Existing backups remain in the repository. Volumes keep their settings,
 * and their backups fail until a target with this name is created again.
 */
export async function removeBackupTarget(
  { store }: ControlDeps,
  { name }: { readonly name: string },
): Promise<object> {
  await store.update(tx => {
    const cluster = tx.cluster()
    const backupTargets = cluster.backupTargets.filter(other => other.name !== name)
    if (backupTargets.length === cluster.backupTargets.length)
      throw new StatusError('NotFound', `backup target ${name.slice(0, 100)} not found`)
    tx.update('cluster', { ...cluster, backupTargets })
  })
  return {}
}

function validate({ name, repository, stacks }: CreateBackupTargetRequest): void {
  checkObjectName(name, 'backup target')
  const reject = (problem: string): never => {
    throw new StatusError('InvalidArgument', `backup target ${name}: ${problem}`)
  }
  if (name.toLowerCase() === RESERVED_NAME) reject('this name is reserved')
  if (repository.length > MAX_REPOSITORY_LENGTH)
    reject(`the repository is longer than ${MAX_REPOSITORY_LENGTH} characters`)
  // Reject passwords in the URL, because restic includes the repository location in its error
  // messages, and anyone who uses the backup target can read those messages.
  if (PASSWORD_IN_URL.test(repository))
    reject('the URL must not contain a password; put the credentials in the secret instead')
  if (stacks.length === 0 || stacks.length > MAX_PATTERNS)
    reject(
      `specify between 1 and ${MAX_PATTERNS} stack patterns that may use this target, such as shop-*, or * for all stacks`,
    )
  const invalid = stacks.find(pattern => !isStackPattern(pattern))
  if (invalid !== undefined) reject(`"${invalid.slice(0, 200)}" is not a valid stack pattern`)
}

/**
 * @returns the ID of the secret
 * @throws StatusError InvalidArgument if a role that is limited to specific stacks can mount the
 * secret
 */
function requirePrivateSecret(tx: Tx, reference: string): string {
  const secret = tx.resolve('secret', reference)
  const owner = ownerOf(tx, 'secret', secret)
  const reader = tx.list('role').find(({ spec }) => {
    if (!spec?.rights.includes('deploy') || spec.stacks.includes('*')) return false
    return spec.stacks.some(pattern => matches(pattern, owner))
  })
  if (reader)
    throw new StatusError(
      'InvalidArgument',
      `role ${nameOf('role', reader)} can read secret ${nameOf('secret', secret)}; use a secret outside the role's stacks`,
    )
  tx.require('secret', secret.id)
  return secret.id
}
