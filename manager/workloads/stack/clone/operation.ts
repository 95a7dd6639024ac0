// The adapter for a sealed copy's preparation, which is a data operation that is stored in
// `StackClone.preparation`. The copy has no tasks yet, so nothing has to stop.
// @see docs/design/clones.md#the-operation
import { type ClonePreparation, type Stack, type StackClone, v1 } from '../../../../proto/index.ts'
import { newId } from '../../../../runtime/random.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import { isLostNode } from '../../../../services/node/node.ts'
import { originsOf } from '../../../../services/stack/clone.ts'
import { transactionFor } from '../../../access/caller-store.ts'
import { type CallerIdentity, userOf } from '../../../access/principal.ts'
import { movedReason } from '../../../data/checkpoints/location.ts'
import { nodesObstacle } from '../../../data/checkpoints/orders.ts'
import { newestRevision } from '../../../data/checkpoints/records.ts'
import type { DataOperation, OperationRecord } from '../../../data/operation/operation.ts'
import { POLICIES } from '../../../data/operation/policy.ts'
import type { NodeLoopDeps } from '../../../data/volumes/node-orders.ts'
import type { ReadTx, Tx } from '../../../state/store/types.ts'
import type { ApplyBackupSettings } from '../data/backup-settings.ts'
import { beginCloneRemoval } from '../lifecycle/clone-removal.ts'
import { authorizeClone } from './access.ts'
import { finishClone } from './finish.ts'
import { copyingMembers, placingMembers, type Preparing, type TakeState } from './members.ts'

const { Phase } = v1.ClonePreparation

export interface CloneDeps extends NodeLoopDeps {
  readonly settingsFor: (caller: CallerIdentity, nowMs: number) => ApplyBackupSettings
}

/** Returns undefined unless the stack is a copy that is being prepared. */
export function cloneOperation(
  deps: CloneDeps,
  tx: ReadTx,
  stack: Stack | undefined,
  take: TakeState,
): DataOperation | undefined {
  if (!stack?.clone?.preparation) return undefined
  const preparing = { stack, clone: stack.clone, preparation: stack.clone.preparation }
  const isCopying = preparing.preparation.phase === Phase.COPYING
  return {
    id: stack.id,
    subject: { kind: 'stack', id: stack.id },
    policy: POLICIES.clone,
    phase: isCopying ? 'staging' : 'stopping',
    members: isCopying ? copyingMembers(deps, preparing, take) : placingMembers(deps, preparing),
    isHeld: true,
    obstacle: obstacleOf(tx, preparing),
    reportedWait: '',
    record: recordOf(deps, preparing, take),
  }
}

function obstacleOf(tx: ReadTx, { clone, preparation }: Preparing): string {
  const source = tx.get('stack', tx.get('revision', preparation.revisionId)?.stackId ?? '')
  if (!source) return `stack ${clone.source} was removed meanwhile`
  const lost = originsOf(preparation.data).filter(({ nodeId }) =>
    isLostNode(tx.get('node', nodeId)),
  )
  const isCopying = preparation.phase === Phase.COPYING
  return nodesObstacle(tx, lost) || (isCopying ? sourceChange(tx, source, preparation) : '')
}

/** Whatever the source does to its code or data takes precedence, and ends the copy. */
function sourceChange(tx: ReadTx, source: Stack, preparation: ClonePreparation): string {
  const expected = preparation.newestRevision
  if (expected !== 0 && newestRevision(tx, source) !== expected)
    return `stack ${nameOf(source)} was deployed meanwhile`
  const reasons = originsOf(preparation.data.filter(({ backup }) => !backup)).map(each => {
    const [volume] = tx.byName('volume', each.volume)
    const isReplaced = volume?.move || volume?.restoringStack || movedReason(tx, each)
    return isReplaced ? `a move or restore of ${each.name} began meanwhile` : ''
  })
  return reasons.find(Boolean) ?? ''
}

function recordOf(deps: CloneDeps, preparing: Preparing, take: TakeState): OperationRecord {
  const { clock } = deps
  const { stack } = preparing
  return {
    reread: tx => cloneOperation(deps, tx, tx.get('stack', stack.id), take),
    report: () => undefined,
    stop: tx => tx.update('stack', { ...stack, clone: withCopies(preparing, take, clock.now()) }),
    commit: tx => commit(deps, tx, preparing),
    abort: (tx, error) => void beginCloneRemoval(tx, stack, clock.now(), error),
  }
}

function withCopies({ clone, preparation }: Preparing, take: TakeState, nowMs: number): StackClone {
  const { data: taken = [], takenAtMs = nowMs, pausedMs = 0 } = take.result ?? {}
  const data = preparation.data.flatMap(each => {
    const origin = each.backup ? each.origin : taken.find(({ copy }) => copy === each.origin?.copy)
    return origin ? { ...each, origin } : []
  })
  const { problem: _, ...rest } = clone
  return {
    ...rest,
    dataAtMs: clone.dataAtMs || takenAtMs,
    pausedMs,
    preparation: { ...preparation, phase: Phase.PLACING, data },
  }
}

/** Uses the current permissions of the user who requested the copy. */
function commit(deps: CloneDeps, tx: Tx, { stack, clone, preparation }: Preparing): void {
  const { clock, random, settingsFor } = deps
  const { credentialId, data } = preparation
  const [caller, nowMs] = [credentialId === '' ? {} : { person: { credentialId } }, clock.now()]
  authorizeClone(tx, userOf(tx, caller, nowMs), clone.source, data)
  finishClone(transactionFor(tx, clock, caller), stack, {
    nowMs,
    newId: () => newId(random),
    applySettings: settingsFor(caller, nowMs),
  })
}
