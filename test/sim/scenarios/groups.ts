// Scenarios for a group of three replicas, each of which has a volume with preferred locality.
import { NodeAvailability, type Task } from '../../../proto/index.ts'
import { serves } from '../slots.ts'
import { mountsOf, PREFERRED_SERVICE } from '../volumes.ts'
import { replicated, type Scenario, type Stage } from './stage.ts'

const MEMBERS = 3

function deploy(stage: Stage, revision: number): Promise<void> {
  const container = {
    mounts: mountsOf(PREFERRED_SERVICE, 'replicated'),
    env: [`REVISION=${revision}`],
  }
  return stage.deploy(PREFERRED_SERVICE, replicated(MEMBERS, { container }))
}

function members({ world }: Stage): readonly Task[] {
  return [...world.invariants.tasks.values()].filter(serves)
}

async function untilLeft(stage: Stage, nodeIds: readonly string[]): Promise<void> {
  await stage.until(
    `all members run on other nodes than ${nodeIds.join(' and ')}`,
    () => members(stage).filter(({ nodeId }) => !nodeIds.includes(nodeId)).length === MEMBERS,
  )
}

export const GROUPS = {
  /** Scenario: two drains at once, then again with an update, and again with a crash. */
  'group-maintenance': {
    async play(stage) {
      const { world } = stage
      const crash = (task: Task): void => stage.hostOf(task).engine.exit(task.id, 1)
      const extras = [
        () => undefined,
        () => deploy(stage, 2),
        () => crash(world.pick(members(stage))),
      ]
      await deploy(stage, 1)
      for (const extra of extras) {
        await stage.settle()
        const hosts = members(stage)
          .slice(0, 2)
          .map(task => stage.hostOf(task))
        for (const host of hosts) await stage.drain(host)
        await world.run(world.below(2_000))
        await Promise.resolve(extra())
        await stage.settle()
        await untilLeft(
          stage,
          hosts.map(({ id }) => id),
        )
        for (const { id } of hosts)
          await stage.changeNode(id, { availability: NodeAvailability.ACTIVE })
      }
    },
  },
  /** Scenario: a member's host loses power during an update, so its slot starts empty. */
  'lost-member': {
    async play(stage) {
      const { world } = stage
      await deploy(stage, 1)
      await stage.settle()
      const host = stage.hostOf(world.pick(members(stage)))
      await deploy(stage, 2)
      await world.run(world.below(3_000))
      host.cutPower()
      await untilLeft(stage, [host.id])
      await world.finished(host.start())
    },
  },
} satisfies Record<string, Scenario>
