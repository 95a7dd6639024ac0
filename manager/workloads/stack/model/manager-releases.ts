// Rejects the edits that a leader of 0.5 could not finish safely, while it might be elected.
// @see docs/design/replacement.md#managers-of-05
import { StatusError } from '../../../../runtime/errors.ts'
import { nameOf, nodeName } from '../../../../services/model/object-names.ts'
import { changesMode } from '../../../../services/model/service.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { isOn } from '../../networks/attachments.ts'
import { networkMoves } from '../../networks/moves.ts'
import type { StackComparison } from './comparison.ts'
import { earlierManager } from '../../../state/earlier-manager.ts'

/** @throws StatusError FailedPrecondition */
export function checkManagerReleases(tx: ReadTx, { declared, before }: StackComparison): void {
  const manager = earlierManager(tx)
  if (!manager) return
  const changed = [...before.values()].flatMap(old => old ?? [])
  const edits = [
    ...changed
      .filter(({ id, spec }) => changesMode(spec, tx.get('service', id)?.spec))
      .map(old => `service ${nameOf(old)}: its mode`),
    ...networkMoves(tx, declared.name)
      .filter(({ old }) => changed.some(({ spec }) => isOn(spec?.task, old.id)))
      .map(({ successor }) => `network ${nameOf(successor)}: these settings`),
  ]
  if (edits.length === 0) return
  const advice = `can change only once every manager runs 0.6 or later; upgrade manager ${nodeName(manager)}, which runs ${manager.description?.skeinVersion}, and deploy again`
  throw new StatusError('FailedPrecondition', edits.map(edit => `${edit} ${advice}`).join('\n'))
}
