// A release's recorded cluster under this build's control loops, in virtual time.
import { readFileSync } from 'node:fs'
import type { Test } from 'tap'
import { readRestorable } from '../../manager/cluster-backup/restore/state.ts'
import type { CapturedState } from '../../manager/state/store/snapshot.ts'
import manifest from '../../package.json' with { type: 'json' }
import { readBackup } from '../../proto/backup-file.ts'
import { TaskState } from '../../proto/index.ts'
import { isTerminal, observedState } from '../../services/task/task.ts'
import { FakeAgent } from '../manager/fake-agent.ts'
import { aWorld, SECOND, type World } from '../manager/world.ts'
import { releaseFile } from './releases.ts'
import { convertOldShapes } from '../../manager/upgrade/shapes.ts'

export type Objects = CapturedState['objects']

export const liveTasks = ({ task }: Objects) =>
  task.filter(each => !isTerminal(observedState(each)))

/** Returns a leader with the state in a release's backup, whose control loops are not running. */
export async function aStoppedCluster(t: Test, release: string): Promise<World> {
  const { header, body } = readBackup(readFileSync(releaseFile(release, 'cluster.backup')))
  const state = readRestorable(body)
  const world = await aWorld(t, [])
  await world.stop()
  world.clock.advance(header.createdAtMs - world.clock.now())
  world.store.restore(state, state.version)
  return world
}

/** Runs this build's control loops on the state in a release's backup. */
export async function anUpgradedCluster(t: Test, release: string) {
  const world = await aStoppedCluster(t, release)
  const before = world.store.captureSnapshot().objects
  const [node] = before.node
  if (!node?.description) throw new Error('the backup has no node')

  await convertOldShapes(world.store, world.clock.now())
  for (const loop of world.parts.loops) loop.start()
  const agent = new FakeAgent(world, node.id)
  // An update waits until the old task's anonymous volumes have been reported.
  agent.details = ({ id }) => {
    const anonymousVolumes = before.task.find(task => task.id === id)?.status?.anonymousVolumes
    return anonymousVolumes ? { anonymousVolumes } : {}
  }
  // The node has been upgraded too.
  agent.connect({ description: { ...node.description, skeinVersion: manifest.version } })
  // Longer than the minute for which a new revision is watched.
  await world.run(90 * SECOND)
  return { world, agent, before, node }
}

export function checkNoRestart(
  t: Test,
  { world, agent, before }: Awaited<ReturnType<typeof anUpgradedCluster>>,
): void {
  const after = world.store.captureSnapshot().objects
  const ids = (tasks: readonly { readonly id: string }[]) => tasks.map(({ id }) => id).toSorted()
  const assigned = [...agent.tasks.values()].filter(task => task.desiredState === TaskState.RUNNING)
  t.strictSame(ids(assigned), ids(liveTasks(before)), 'the agent is told to run the same tasks')
  t.strictSame(
    ids(after.task).filter(id => !ids(before.task).includes(id)),
    [],
    'no task is created',
  )
}
