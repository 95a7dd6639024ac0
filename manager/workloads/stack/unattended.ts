// Changes that only cause a warning in a manual deploy. The deploy of a commit is automatic, so it
// rejects them until a user confirms.
import type { Node, Service } from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { nameOf } from '../../../services/model/object-names.ts'
import { satisfies } from '../../../services/model/task-constraints.ts'
import { isLargeEnough } from '../../../services/resource/demand.ts'
import { leftVolumesText } from '../../data/left-volumes.ts'
import { abandonedData } from '../../data/mount-changes.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { isServer } from './data-checks.ts'
import { servicesOf } from './history.ts'

/**
 * Checks a deploy whose services have been written to `tx`.
 * @param earlier all services of the stack before the deploy
 * @throws StatusError FailedPrecondition
 */
export function checkUnattended(tx: ReadTx, stack: string, earlier: readonly Service[]): void {
  const known = new Set(earlier.map(({ id }) => id))
  const added = servicesOf(tx, stack).filter(each => !known.has(each.id) && isServer(each))
  const risks = earlier.flatMap(old => {
    const current = tx.get('service', old.id)
    const texts = current ? changeRisks(tx, old, current) : removalRisks(tx, old, added)
    return texts.map(text => `service ${nameOf(old)}: ${text}`)
  })
  if (risks.length === 0) return
  const advice = `if you intend this, run: skein git sync ${stack} --force`
  throw new StatusError('FailedPrecondition', [...risks, advice].join('\n'))
}

function changeRisks(tx: ReadTx, old: Service, current: Service): readonly string[] {
  const nodes = tx.list('node')
  const hasNode = ({ spec }: Service): boolean => {
    const task = spec?.task ?? null
    const suits = (node: Node): boolean =>
      satisfies(task?.placement?.constraints ?? [], node) && isLargeEnough(node, task)
    return nodes.some(suits)
  }
  const risks = [...abandonedData(tx, old, current)]
  if (hasNode(old) && !hasNode(current))
    risks.push('no node satisfies its new placement constraints and reservations')
  return risks
}

function removalRisks(tx: ReadTx, old: Service, added: readonly Service[]): readonly string[] {
  const left = leftVolumesText(tx, old.keptVolumes?.slots ?? [])
  const [successor] = isServer(old) ? added : []
  return [
    left !== '' && `it is removed, and no revert brings back its anonymous volumes. ${left}`,
    successor !== undefined &&
      `it is removed at once, and ${nameOf(successor)}, which may be its new name, serves nothing until it has started`,
  ].filter(text => text !== false)
}
