// Follows a drain whose volumes the leader is moving.
import {
  type DrainVolume,
  type Node,
  NodeAvailability,
  type PlanDrainResponse,
  WaitReason,
} from '../../proto/index.ts'
import { nodeReference } from '../../services/node/node.ts'
import { nodeName } from '../../services/kinds/object-names.ts'
import { timeoutOf, type WaitFlags } from '../commands/wait.ts'
import type { Api } from '../connection.ts'
import type { CommandContext } from '../context.ts'
import { Failure } from '../failure.ts'
import { NodeNameLookup } from '../model/lookup.ts'
import type { Display } from '../output/progress.ts'
import { moveProgress, moveResult } from '../volume/operations.ts'
import { waitForOperation, type WatchedOperation } from '../wait/operation.ts'
import { waitOf } from '../../services/wait/wait.ts'

/**
 * Waits until the volumes have moved and the node's availability is `drain`.
 * @throws Failure if the drain is cancelled, or one that lists the volumes that could not be moved
 */
export async function waitForVolumes(
  context: CommandContext,
  api: Api,
  display: Display,
  node: Node,
  plan: PlanDrainResponse,
  left: () => WaitFlags,
): Promise<void> {
  const { nodes } = await api.control.listNodes({})
  const names = new NodeNameLookup(nodes)
  const reference = nodeReference(node, nodes)
  const wait = <Result>(name: string, poll: WatchedOperation<Result>['poll']): Promise<Result> => {
    const continues = `${nodeName(node)} will be drained once its volumes have moved`
    const next = [`skein node drain --cancel ${reference}`]
    return waitForOperation(
      context,
      { name, continues, next, poll },
      { display, timeoutMs: timeoutOf(left()) },
    )
  }
  const cancelled = (): Failure =>
    new Failure(`the drain of ${nodeName(node)} was cancelled`, {
      next: [`to start it again, run: skein node drain --move-data ${reference}`],
    })
  const stayed: string[] = []
  const follow = ({ volumeId, name }: DrainVolume): Promise<string> =>
    wait<string>(name, async () => {
      const { drain } = (await api.control.getNode({ id: node.id })).node ?? {}
      const { volumes } = await api.control.listVolumes({ selection: { ids: [volumeId] } })
      const volume = volumes.find(({ id }) => id === volumeId)
      if (!volume) return { result: '' }
      // Another drain may be moving its own copy of the volume.
      if (volume.move?.fromNodeId === node.id) return moveProgress(volume.move, names)
      const last = volume.lastMove?.fromNodeId === node.id ? volume.lastMove : undefined
      if (!volume.copies.some(({ nodeId, unclaimed }) => nodeId === node.id && !unclaimed))
        return { result: last?.error === '' ? moveResult(volume, names) : `${name} moved` }
      if (!drain) throw cancelled()
      if (!drain.failed)
        return {
          wait: waitOf(WaitReason.WAIT_DRAIN_MOVES, { subject: reference }),
        }
      stayed.push(`${name}: ${last?.error || 'it was not moved; repeat the command to see why'}`)
      return { result: '' }
    })
  for (const volume of plan.volumes.filter(({ staysBecause }) => !staysBecause)) {
    if (volume.obstacle !== '') stayed.push(`${volume.name}: ${volume.obstacle}`)
    const line = volume.obstacle === '' ? await follow(volume) : ''
    if (line !== '') display.print(line)
  }
  if (stayed.length > 0)
    throw new Failure(`failed to drain ${nodeName(node)}: some volumes could not be moved`, {
      why: stayed,
      next: [
        `fix the cause, then run: skein node drain --move-data ${reference}`,
        `to cancel the drain, run: skein node drain --cancel ${reference}`,
        `to see which tasks a drain without the data would stop, run: skein node drain --dry-run ${reference}`,
      ],
    })
  const isDrained = await wait(nodeName(node), async () => {
    const { drain, spec } = (await api.control.getNode({ id: node.id })).node ?? {}
    if (drain?.failed === false)
      return { wait: waitOf(WaitReason.WAIT_DRAIN_START, { subject: reference }) }
    if (drain)
      throw new Failure(`failed to drain ${nodeName(node)}: it has received more volumes since`, {
        next: [`skein node drain --move-data ${reference}`],
      })
    return { result: spec?.availability === NodeAvailability.DRAIN }
  })
  if (!isDrained) throw cancelled()
}
