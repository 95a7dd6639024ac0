// Records a sealed copy's volumes and deploys it, in the transaction that ends its preparation.
import assert from 'node:assert'
import { make } from '../../../../proto/codec.ts'
import { type CloneData, type Stack, v1 } from '../../../../proto/index.ts'
import { failedPrecondition } from '../../../../runtime/errors.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import { servicesOf } from '../../../revisions/stacks.ts'
import type { ReadTx, Tx } from '../../../state/store/types.ts'
import type { ApplyBackupSettings } from '../data/backup-settings.ts'
import { deployInto, type StackDeployResult } from '../deploy.ts'
import type { DeclaredStack } from '../model/declared.ts'
import { declareClone } from '../seal/declare.ts'
import { withAnonymousVolumes } from '../undo/finish.ts'

export interface FinishContext {
  readonly nowMs: number
  readonly newId: () => string
  readonly applySettings: ApplyBackupSettings
}

/**
 * @param tx has the permissions of the user who requested the copy
 * @throws StatusError if the deploy is rejected
 */
export function finishClone(tx: Tx, stack: Stack, context: FinishContext): StackDeployResult {
  assert(stack.clone?.preparation, 'the stack is not being copied')
  const { nowMs, applySettings } = context
  const { preparation, problem: _, ...clone } = stack.clone
  const declared = { ...declaredClone(tx, stack), nowMs, author: preparation.author }
  tx.update('stack', { ...stack, clone })
  const named = preparation.data.filter(({ service }) => service === '')
  for (const data of Map.groupBy(named, ({ volume }) => volume).values())
    recordVolume(tx, data, context)
  const result = deployInto(tx, declared, applySettings)
  for (const service of servicesOf(tx, nameOf(stack))) {
    const own = preparation.data.flatMap(({ origin, volume, service: name }) =>
      origin && name === nameOf(service) ? { ...origin, volume } : [],
    )
    if (own.length > 0) tx.update('service', withAnonymousVolumes(service, own))
  }
  return result
}

/** @throws StatusError FailedPrecondition if the source has been removed; see also declareClone() */
export function declaredClone(tx: ReadTx, stack: Stack): DeclaredStack {
  const { preparation, without = [], source: sourceName } = stack.clone ?? {}
  const revision = tx.get('revision', preparation?.revisionId ?? '')
  const source = tx.get('stack', revision?.stackId ?? '')
  if (!revision || !source) throw failedPrecondition(`stack ${sourceName} was removed meanwhile`)
  return declareClone(tx, { source, revision, name: nameOf(stack), without }).declared
}

/** @param data the volume on each of its nodes */
function recordVolume(tx: Tx, data: readonly CloneData[], { nowMs, newId }: FinishContext): void {
  const { volume: name = '', labels = {}, origin } = data[0] ?? {}
  const copies = data.flatMap(each =>
    each.owners.map(owner =>
      make(v1.VolumeCopy, { nodeId: each.origin?.nodeId ?? '', owner, usedAtMs: nowMs }),
    ),
  )
  // The node's record of deployed files was copied too, and its versions must not be used again.
  const version = tx.byName('volume', origin?.volume ?? '')[0]?.seed?.version
  const fields = {
    spec: make(v1.VolumeSpec, { annotations: { name, labels } }),
    copies,
    firstUsedAtMs: nowMs,
    seed: version ? make(v1.SeedHistory, { version }) : null,
  }
  // The inventory may have found the volume since its node created it.
  const [found] = tx.byName('volume', name)
  if (found) tx.update('volume', { ...found, ...fields })
  else tx.create('volume', { ...make(v1.Volume, { id: newId() }), ...fields })
}
