// Describes what a drain does to each task.
import type { DrainStep, Task } from '../../../proto/index.ts'
import {
  anonymousVolumes,
  mountedVolumes,
  preferredPaths,
} from '../../../services/data/selections.ts'
import { drainStep, stepWithoutReplacement } from '../../../services/node/drain.ts'
import { normalPath } from '../../../services/data/host-path.ts'
import { nodeNameOf } from '../../../services/kinds/object-names.ts'
import { isEngineDown, isLostNode } from '../../../services/node/node.ts'
import { movesStopFirst } from '../../../services/spec/default-order.ts'
import { CONFIGURED_ORDER } from '../../gate/handover.ts'
import { isDeployedFromFile } from '../../state/owner.ts'
import { explainOn } from '../../scheduler/explain.ts'
import { volumeOnAllNodes } from '../../scheduler/filters/data-home.ts'
import type { DrainDryRun, ReplacementRun } from './dry-run.ts'
import type { Displacement } from './replacements.ts'
import { pluralize } from '../../../services/format/counted.ts'
import { exclusiveReason } from '../../../services/task/overlap.ts'
import { isDataGivenUp, waitsForSlotData } from '../../data/slot-data.ts'

/** Describes a task that moves with its volumes. */
export function followerStep({ tx }: DrainDryRun, task: Task, toNodeId: string): DrainStep {
  const text = `moves to ${nodeNameOf(tx, toNodeId)} with its data: it is stopped while the last changes are copied`
  return { ...drainStep(task, 'stop-then-move', text), toNodeId, followsVolume: true }
}

/**
 * @param toNodeId the node of the task's replacement, or undefined if it has none
 * @param evicted the number of tasks that the replacement evicts there
 */
export function displacedStep(
  run: DrainDryRun,
  { task, stopsFirst, replacement }: Displacement,
  toNodeId: string | undefined,
  evicted: number,
): DrainStep {
  const service = run.tx.get('service', task.serviceId)
  if (!replacement)
    return (
      stepWithoutReplacement(task, service) ??
      drainStep(task, 'stop', 'stops permanently: its restart policy allows no more attempts')
    )
  const drained = run.view.nodes.get(run.node.id)?.node ?? run.node
  if (toNodeId === undefined) {
    const everywhere = volumeOnAllNodes(replacement, run.view, drained.id)
    const reason = everywhere
      ? `every other node already has a copy of its volume ${everywhere}`
      : pendingReason(run, replacement)
    const step =
      stopsFirst && (everywhere || !waitsForSlotData(replacement, drained))
        ? drainStep(task, 'stop', `stops and stays down: ${reason}`)
        : drainStep(task, 'stay', `keeps running here until it can move: ${reason}`)
    return { ...step, blocked: true }
  }
  const left = isDataGivenUp(drained, task) ? volumesLeft(run, task, toNodeId) : ''
  const anonymous = isDataGivenUp(drained, task) ? '' : anonymousVolumesOf(task).join(', ')
  const where = [
    nodeNameOf(run.tx, toNodeId),
    left === '' ? '' : ` without the data in ${left}`,
    evicted === 0 ? '' : `, evicting ${pluralize(evicted, 'task')} of lower priority`,
  ].join('')
  // Such a task is still running in the dry run, because its replacement is not prepared yet.
  const followsOrder =
    service !== undefined &&
    movesStopFirst(service.spec, isDeployedFromFile(run.tx, service)) &&
    !isLostNode(drained) &&
    !isEngineDown(drained)
  const why =
    exclusiveReason(service?.spec ?? null).replace(
      /\{\{\s*\.Task\.Slot\s*\}\}/g,
      String(task.slot),
    ) || (stopsFirst ? 'it is not serving traffic' : CONFIGURED_ORDER)
  const step =
    stopsFirst || followsOrder
      ? drainStep(task, 'stop-then-move', `stops first, then starts on ${where}: ${why}`)
      : drainStep(task, 'move', `moves to ${where}: it stops once its replacement is running`)
  const note =
    anonymous && `; if there is data in ${anonymous}, it stops first and the data moves too`
  return { ...step, text: step.text + note, toNodeId }
}

function pendingReason(run: DrainDryRun, task: Task): string {
  const { view, addresses, access, node } = run
  const required = mountedVolumes(task).find(mounted => {
    const { nodeIds } = view.volumes.home(task, mounted)
    return mounted.isRequired && nodeIds.length === 1 && nodeIds[0] === node.id
  })
  if (required) return `its volume ${required.name} is on this node`
  // The scheduler's messages can name the tasks and volumes of other stacks.
  if (!access.viewsAll) return 'no other node can run it'
  return explainOn(task, view, { nodesMax: 0, ...(addresses && { addresses }) }).summary
}

/** Returns the names of the task's volumes whose data stays on the drained node. */
export function volumesLeft(
  { tx, node, view }: ReplacementRun,
  task: Task,
  toNodeId: string,
): string {
  return mountedVolumes(task)
    .filter(mounted => {
      const { nodeIds } = view.volumes.home(task, mounted, tx.byName('volume', mounted.name)[0])
      return nodeIds.includes(node.id) && !nodeIds.includes(toNodeId)
    })
    .map(({ name }) => name)
    .concat(preferredPaths(task), anonymousVolumesOf(task, task.status?.anonymousVolumes?.areEmpty))
    .join(', ')
}

/** @param areEmpty omits the volumes that AnonymousVolumes.are_empty covers */
function anonymousVolumesOf(task: Task, areEmpty = false): readonly string[] {
  return anonymousVolumes(task)
    .filter(({ isRequired }) => !areEmpty || !isRequired)
    .map(({ mount }) => `the anonymous volume at ${normalPath(mount.target)}`)
}
