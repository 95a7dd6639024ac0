// Warnings for changes that bypass a stack's checkpoints.
import type { Service } from '../../../proto/index.ts'
import { shellQuote } from '../../../runtime/text.ts'
import { hasSameImage } from '../../../services/release/same-tasks.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { stackOf } from '../../revisions/stacks.ts'

/** Only a deploy takes the checkpoint that the stack's file asks for. */
export function noCheckpointWarnings(
  tx: ReadTx,
  before: Service,
  after: Service | undefined,
): readonly string[] {
  const name = stackOf(before) ?? ''
  if (!after || hasSameImage(before.spec?.task, after.spec?.task)) return []
  if (!tx.byName('stack', name)[0]?.checkpointSettings?.enabled) return []
  return [
    `a service update takes no checkpoint, although stack ${name} has x-skein.checkpoint; next time, use skein deploy, or first run: skein stack checkpoint ${shellQuote(name)}`,
  ]
}
