// Goal: an upgrade restarts no task, and completes the updates and drains that were under way.
// Method: replay the previous release's log (record-changes.ts) up to each of its transactions, let
// this build's loops continue, and compare the result with what that release reached.
import { readFileSync } from 'node:fs'
import { brotliDecompressSync } from 'node:zlib'
import t from 'tap'
import { type Task, TaskState } from '../../proto/index.ts'
import { equal } from '../../runtime/equal.ts'
import { isDesired, isTerminal, observedState } from '../../services/task/task.ts'
import { SECOND, World } from '../manager/world.ts'
import type { RecordedChange } from './record-changes.ts'
import { PREVIOUS_RELEASE, releaseFile } from './releases.ts'

const recorded = readFileSync(releaseFile(PREVIOUS_RELEASE.commit, 'changes.json.br'))
const changes: readonly RecordedChange[] = JSON.parse(brotliDecompressSync(recorded).toString())

const tasksOf = (world: World): readonly Task[] => world.store.view(tx => tx.list('task'))
const isRunning = (task: Task): boolean => observedState(task) === TaskState.RUNNING
const hasStarted = (task: Task): boolean =>
  isRunning(task) || observedState(task) === TaskState.STARTING

function replay({ transactions }: RecordedChange, length: number): World {
  const world = new World()
  for (const { atMs, hex } of transactions.slice(0, length)) {
    world.clock.advance(atMs - world.clock.now())
    world.store.applyTransaction(world.store.version + 1, Buffer.from(hex, 'hex'))
  }
  return world
}

/** @param started the IDs of the tasks that had started before the upgrade */
function outcomeOf(world: World, started: readonly string[]): object {
  const live = tasksOf(world).filter(task => !isTerminal(observedState(task)))
  return {
    update: world.store.view(tx => tx.list('service')[0]?.updateStatus?.state),
    tasks: live
      .map(task => `${task.slot} ${task.spec?.container?.image} state ${observedState(task)}`)
      .toSorted(),
    kept: started.filter(id => live.some(task => task.id === id && isDesired(task))),
    starts: tasksOf(world).filter(task => task.status?.runningAtMs).length,
  }
}

/** Starts this build's loops. The result collects the guarantees that they violate. */
function resume(world: World, change: RecordedChange): ReadonlySet<string> {
  const violations = new Set<string>()
  // The release may have left it to the agent to keep these from overlapping on one node.
  const released = tasksOf(world).filter(task => task.desiredState >= TaskState.RUNNING)
  world.store.watch(() => {
    const tasks = tasksOf(world)
    const serving = tasks.filter(task => isRunning(task) && isDesired(task))
    if (serving.length < (change.isSeamless ? 2 : 1)) violations.add('too few tasks serve')
    const writers = change.isExclusive ? tasks.filter(hasStarted) : []
    for (const task of writers.filter(({ id }) => !released.some(old => old.id === id)))
      if (writers.some(other => other !== task && other.slot === task.slot))
        violations.add('two writers')
  })
  for (const loop of world.parts.loops) loop.start()
  for (const { id } of world.store.view(tx => tx.list('node'))) world.connect(id)
  return violations
}

for (const change of changes)
  t.test(change.name, async t => {
    const { setupLength, transactions } = change
    const [idle, finished] = [replay(change, setupLength), replay(change, transactions.length)]
    for (let length = setupLength; length <= transactions.length; length++) {
      const world = replay(change, length)
      const started = tasksOf(world).flatMap(task => (hasStarted(task) ? task.id : []))
      const expected = outcomeOf(length === setupLength ? idle : finished, started)
      const violations = resume(world, change)
      // A cluster that is already in the expected state must stay in it for the whole time.
      const isSettled = length === setupLength || length === transactions.length
      for (let seconds = 0; seconds < 30; seconds++) {
        await world.run(SECOND)
        if (!isSettled && equal(outcomeOf(world, started), expected)) break
      }
      t.strictSame(
        { violations: [...violations], ...outcomeOf(world, started) },
        { violations: [], ...expected },
        `upgrade after ${length - setupLength} transactions`,
      )
    }
  })
