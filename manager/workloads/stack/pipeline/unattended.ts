// Changes that only cause a warning in a manual deploy. The deploy of a commit is automatic, so it
// rejects them until a user confirms.
import { DependencyCondition, type Node, type Service } from '../../../../proto/index.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { namesText } from '../../../../services/format/counted.ts'
import { isVolatile } from '../../../../services/data/host-path.ts'
import { nameOf, nodeNameOf } from '../../../../services/kinds/object-names.ts'
import { isRunningAsDesired, taskName } from '../../../../services/task/task.ts'
import { satisfies } from '../../../../services/task/constraints.ts'
import { isLargeEnough } from '../../../../services/resource/demand.ts'
import { leftVolumesText, SET_ASIDE_ADVICE } from '../../../data/left-volumes.ts'
import { abandonedData, dataMounts, emptyCopies } from '../../../data/mount-changes.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { firstUnplaceable } from '../../../scheduler/room.ts'
import { shouldKeepRunning } from '../data/checks.ts'
import { quorumWarnings } from '../groups/checks.ts'
import { servicesOf } from '../../../revisions/stacks.ts'
import { imageVolumeWarnings } from '../../../data/image-volumes.ts'
import type { DeclaredStack } from '../model/declared.ts'

/**
 * Checks a deploy whose services have been written to `tx`.
 * @param earlier all services of the stack before the deploy
 * @throws StatusError FailedPrecondition
 */
export function checkUnattended(
  tx: ReadTx,
  { name: stack, images, convertedSources: converted }: DeclaredStack,
  earlier: readonly Service[],
): void {
  const known = new Set(earlier.map(({ id }) => id))
  const all = servicesOf(tx, stack)
  const added = all.filter(each => !known.has(each.id) && shouldKeepRunning(each))
  const kept = earlier.filter(({ id }) => all.some(each => each.id === id))
  const risks = earlier.flatMap(old => {
    const current = tx.get('service', old.id)
    const texts =
      current && !current.retiring
        ? [
            ...abandonedData(tx, old, current, { converted, ignores: isVolatile }),
            ...imageVolumeWarnings(tx, old, images).flatMap(it => (it.isEvident ? it.text : [])),
            ...emptyCopies(tx, old, current),
            ...placementRisks(tx, old, current),
            ...routeRisks(old, current, all),
          ]
        : [
            ...removalRisks(tx, old, current ? [] : added),
            ...(shouldKeepRunning(old) ? leftDataRisks(old, all) : []),
            ...(current && added.length > 0 ? [] : dependentRisks(old, kept)),
          ]
    return texts.map(text => `service ${nameOf(old)}: ${text}`)
  })
  risks.push(...quorumWarnings(tx, earlier))
  if (risks.length === 0) return
  const advice = `if you intend this, run: skein git sync ${stack} --force`
  throw new StatusError('FailedPrecondition', `${risks.join('\n')}; ${advice}`)
}

function placementRisks(tx: ReadTx, old: Service, current: Service): readonly string[] {
  const nodes = tx.list('node')
  const hasNode = ({ spec }: Service): boolean => {
    const task = spec?.task ?? null
    const suits = (node: Node): boolean =>
      satisfies(task?.placement?.constraints ?? [], node) && isLargeEnough(node, task)
    return nodes.some(suits)
  }
  if (hasNode(old) && !hasNode(current))
    return ['no node satisfies its new placement constraints and reservations']
  const placement = current.spec?.task?.placement ?? null
  const displaced = tx.tasksOfService(old.id).filter(task => {
    const node = tx.get('node', task.nodeId)
    const isExcluded = node && !satisfies(placement?.constraints ?? [], node)
    return isRunningAsDesired(task) && task.slot > 0 && isExcluded
  })
  const task = firstUnplaceable(displaced, placement, tx)
  if (!task) return []
  return [
    `its new constraints exclude node ${nodeNameOf(tx, task.nodeId)}, and no other node can run ${taskName(task)}; if its data is there, move it first (skein volume move VOLUME --to NODE)`,
  ]
}

/** A misspelled or misplaced `x-skein` key is a valid extension, and removes all routes. */
function routeRisks(old: Service, current: Service, all: readonly Service[]): readonly string[] {
  const hostsOf = ({ spec }: Service): readonly string[] =>
    spec?.routes.map(({ host }) => host) ?? []
  if (hostsOf(old).length === 0 || hostsOf(current).length > 0) return []
  const served = new Set(all.flatMap(hostsOf))
  const lost = [...new Set(hostsOf(old))].filter(host => !served.has(host))
  if (lost.length === 0) return []
  return [`it has no routes left, so the stack stops serving ${namesText(lost)}`]
}

/** A service that is only missing from the active profiles is removed too. */
function dependentRisks(old: Service, kept: readonly Service[]): readonly string[] {
  const dependents = kept.filter(({ spec }) =>
    spec?.rollout?.dependsOn.some(
      ({ service, optional, condition }) =>
        service === nameOf(old) &&
        !optional &&
        condition !== DependencyCondition.DEPENDENCY_COMPLETED,
    ),
  )
  if (dependents.length === 0) return []
  return [
    `it is removed, but is a dependency of ${namesText(dependents.map(each => nameOf(each)))}`,
  ]
}

/** A database would be gone, or start empty if it is renamed together with its volume. */
function leftDataRisks(old: Service, all: readonly Service[]): readonly string[] {
  const mounted = all.flatMap(({ spec }) => dataMounts(spec))
  return dataMounts(old.spec)
    .filter(
      ({ mount, location }) =>
        !mount.readOnly &&
        !mounted.some(each => each.location === location && each.mount.target === mount.target),
    )
    .map(
      ({ mount, location }) =>
        `it is removed, and no service mounts ${location} at ${mount.target}`,
    )
}

function removalRisks(tx: ReadTx, old: Service, added: readonly Service[]): readonly string[] {
  const left = leftVolumesText(tx, old.keptVolumes?.slots ?? [], SET_ASIDE_ADVICE)
  const [successor] = shouldKeepRunning(old) ? added : []
  return [
    left !== '' && `it is removed, and no other service inherits its anonymous volumes. ${left}`,
    successor !== undefined &&
      `it is removed at once, and ${nameOf(successor)}, which may be its new name, serves nothing until it has started`,
  ].filter(text => text !== false)
}
