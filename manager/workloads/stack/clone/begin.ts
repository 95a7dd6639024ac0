// Checks and plans a sealed copy, and stores its preparation.
// @see docs/design/clones.md#the-operation
import { make } from '../../../../proto/codec.ts'
import {
  type CloneStackRequest,
  DeployState,
  type Revision,
  type Stack,
  v1,
} from '../../../../proto/index.ts'
import { failedPrecondition, StatusError } from '../../../../runtime/errors.ts'
import { shellQuote } from '../../../../runtime/text.ts'
import { copyName } from '../../../../services/data/checkpoint.ts'
import { nameOf, specName } from '../../../../services/kinds/object-names.ts'
import { serviceKeyOf } from '../../../../services/seal/names.ts'
import { originsOf } from '../../../../services/stack/clone.ts'
import type { Principal } from '../../../access/principal.ts'
import { nodesObstacle } from '../../../data/checkpoints/orders.ts'
import { newestRevision, requireNoRollback } from '../../../data/checkpoints/records.ts'
import { DATA_MAX, takeObstacle } from '../../../data/checkpoints/take.ts'
import { partsOf } from '../../../revisions/stacks.ts'
import { storedOwner } from '../../../state/owner.ts'
import { requireUpgraded } from '../../../state/peer-release.ts'
import type { ReadTx, Tx } from '../../../state/store/types.ts'
import { recordAsFound, runningRevision } from '../history/as-found.ts'
import { revisionAt } from '../history/revisions.ts'
import { requireUsableClone } from '../lifecycle/clone-removal.ts'
import { PART_KINDS } from '../model/labels.ts'
import { recordOutcomes } from '../outcome/loop.ts'
import { declareClone } from '../seal/declare.ts'
import { authorizeClone } from './access.ts'
import { type ChosenBackup, changedImageWarnings, revisionOfBackup, withBackups } from './backup.ts'
import { type CloneContents, locateData, withoutExcluded } from './data.ts'
import { type CloneWorkload, memoryShortages } from './memory.ts'

export interface CloneContext {
  readonly request: CloneStackRequest
  readonly backup: ChosenBackup | undefined
  /** A new random ID. */
  readonly id: string
  readonly user: Principal | undefined
  readonly credentialId: string
  readonly author: string
  readonly nowMs: number
}

export interface ClonePlan extends CloneContents, CloneWorkload {
  readonly revision: Revision
  readonly without: readonly string[]
  readonly warnings: readonly string[]
}

/**
 * Like a checkpoint, it first records the changes that were made to the source outside of deploys.
 * @throws StatusError if the copy cannot be made or sealed, or the user may not make it
 */
export function planClone(tx: Tx, source: Stack, context: CloneContext): ClonePlan {
  const { request, backup, id, user, nowMs } = context
  const { name } = request
  requireUpgraded(tx.list('node'), 'a sealed copy')
  requireUsableClone(tx, nameOf(source))
  requireFreeName(tx, name)
  const revision = backup
    ? revisionOfBackup(tx, source, backup)
    : currentRevision(tx, source, context)
  const without = [...new Set(request.without.map(each => serviceKeyOf(nameOf(source), each)))]
  const { declared, data: mapping } = declareClone(tx, { source, revision, name, without })
  const backedUp = [...(backup?.members.values() ?? [])].map(({ location }) => location)
  const located = locateData(tx, source, { name, id, mapping, backedUp })
  const { data, empty } = backup
    ? withBackups(tx, located, backup, nowMs)
    : request.withExcluded
      ? located
      : withoutExcluded(tx, source, located)
  authorizeClone(tx, user, nameOf(source), data)
  const mapped = mapping.flatMap(each => (each.kind === 'volume' ? specName(each.spec) : []))
  requireNoVolumes(tx, name, mapped)
  requireAvailable(tx, source, data)
  const workload = { specs: declared.services.map(({ spec }) => spec), mapping, data }
  const warnings = [
    ...(backup ? changedImageWarnings(tx, revision, backup.set.atMs) : deployWarnings(revision)),
    ...checkMemory(tx, workload, request),
  ]
  return { ...workload, empty, revision, without, warnings }
}

/** Creates the copy's stack, which has no services until its data is in place. */
export function beginClone(tx: Tx, source: Stack, plan: ClonePlan, context: CloneContext): Stack {
  const { request, backup, id, credentialId, author } = context
  const { revision, without } = plan
  const preparation = {
    revisionId: revision.id,
    newestRevision: backup ? 0 : newestRevision(tx, source),
    data: plan.data.map((each, index) => ({
      ...each,
      origin: { ...each.origin, copy: copyName(id, index) },
    })),
    credentialId,
    author,
  }
  const origin = { source: nameOf(source), revision: revision.number, without }
  const stack = make(v1.Stack, {
    id,
    spec: { annotations: { name: request.name } },
    clone: { ...origin, id, dataAtMs: backup?.set.atMs ?? 0, preparation },
  })
  tx.create('stack', stack)
  return tx.get('stack', id) ?? stack
}

function currentRevision(tx: Tx, source: Stack, { nowMs, author }: CloneContext): Revision {
  const name = nameOf(source)
  requireNoRollback(tx, name)
  recordOutcomes(tx, name, nowMs)
  recordAsFound(tx, source, { nowMs, author })
  return revisionAt(tx, name, runningRevision(tx, source))
}

function deployWarnings({ number, outcome, stack }: Revision): readonly string[] {
  const { DEPLOY_IN_PROGRESS, DEPLOY_AWAITING_PROMOTION, DEPLOY_FAILED } = DeployState
  const state = outcome?.state
  if (
    state !== DEPLOY_IN_PROGRESS &&
    state !== DEPLOY_AWAITING_PROMOTION &&
    state !== DEPLOY_FAILED
  )
    return []
  const status = state === DEPLOY_FAILED ? 'has failed' : 'is still being deployed'
  return [
    `revision ${number} of stack ${stack?.name} ${status}, so the copy may run other code than some of the source's tasks`,
  ]
}

function requireFreeName(tx: ReadTx, name: string): void {
  requireUsableClone(tx, name)
  const hasParts = PART_KINDS.some(kind => partsOf(tx, kind, name).length > 0)
  if (hasParts || tx.byName('stack', name).length > 0)
    throw new StatusError('AlreadyExists', `stack ${name} already exists; choose another name`)
  // Admission would treat these as the copy's, and reject every change to them.
  for (const kind of [...PART_KINDS, 'container'] as const)
    for (const object of tx.list(kind))
      if (storedOwner(object) === name)
        throw new StatusError(
          'AlreadyExists',
          `${kind} ${nameOf(object)} would belong to stack ${name}; choose another name`,
        )
  if (tx.byName('link', name).length > 0)
    throw new StatusError('AlreadyExists', `a Git link deploys stack ${name}; choose another name`)
}

/** The copy would start on such a volume, or its removal would delete it. */
function requireNoVolumes(tx: ReadTx, stack: string, names: readonly string[]): void {
  const existing = tx
    .list('volume')
    .filter(each => names.includes(nameOf(each)) || storedOwner(each) === stack)
    .map(nameOf)
  if (existing.length === 0) return
  throw new StatusError(
    'AlreadyExists',
    `volumes of an earlier stack ${stack} still exist; choose another name, or if you no longer need their data, run: skein volume rm ${existing.toSorted().map(shellQuote).join(' ')}`,
  )
}

function requireAvailable(tx: ReadTx, source: Stack, data: CloneContents['data']): void {
  const live = originsOf(data.filter(({ backup }) => !backup))
  const obstacle =
    data.length > DATA_MAX
      ? `it has ${data.length} volumes, and the limit is ${DATA_MAX}; leave some services out`
      : takeObstacle(tx, live) || nodesObstacle(tx, originsOf(data))
  if (obstacle !== '') throw failedPrecondition(`cannot copy stack ${nameOf(source)}: ${obstacle}`)
}

function checkMemory(
  tx: ReadTx,
  workload: CloneWorkload,
  { force }: CloneStackRequest,
): readonly string[] {
  const shortages = memoryShortages(tx, workload)
  if (shortages.length === 0 || force) return shortages
  throw new StatusError(
    'ResourceExhausted',
    `${shortages.join('; ')}; leave services out with --without, or add --force to try anyway`,
  )
}
