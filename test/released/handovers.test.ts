// Goal: an upgrade continues the renames and route moves that the previous release began.
// Method: replay that release's log (record-handovers.ts) up to each of its transactions, let this
// build's loops continue, and compare the result with what that release reached.
import { readFileSync } from 'node:fs'
import { brotliDecompressSync } from 'node:zlib'
import t from 'tap'
import { resolveRoutes } from '../../manager/routes/entries.ts'
import { takesRequests } from '../../manager/routes/in-force.ts'
import type { ReadTx } from '../../manager/state/store/types.ts'
import { convertOldShapes } from '../../manager/upgrade/shapes.ts'
import { TaskState } from '../../proto/index.ts'
import { equal } from '../../runtime/equal.ts'
import { nameOf } from '../../services/kinds/object-names.ts'
import { observedState } from '../../services/task/task.ts'
import { retirementWait } from '../../services/wait/stored.ts'
import { waitCause } from '../../services/wait/wait.ts'
import { SECOND, World } from '../manager/world.ts'
import type { RecordedHandover } from './record-handovers.ts'
import { releaseFile } from './releases.ts'

const RELEASE_0_5 = '40a0f388'
const recorded = brotliDecompressSync(readFileSync(releaseFile(RELEASE_0_5, 'handovers.json.br')))
const handovers: readonly RecordedHandover[] = JSON.parse(recorded.toString())

function replay({ transactions }: RecordedHandover, length: number): World {
  const world = new World()
  for (const { atMs, hex } of transactions.slice(0, length)) {
    world.clock.advance(atMs - world.clock.now())
    world.store.applyTransaction(world.store.version + 1, Buffer.from(hex, 'hex'))
  }
  return world
}

function outcomeOf(tx: ReadTx): object {
  return {
    services: tx.list('service').map(each => ({
      name: nameOf(each),
      records: each.predecessors.length + each.movingRoutes.length,
      serving: tx.tasksOfService(each.id).filter(takesRequests).length,
    })),
    routes: resolveRoutes(tx).map(({ entry }) => entry.ownerName),
    successorTasks: tx.list('task').filter(({ serviceName }) => serviceName === 'new').length,
  }
}

function violationsOf(tx: ReadTx, { isExclusive }: RecordedHandover): readonly string[] {
  const started = tx
    .list('task')
    .filter(task => [TaskState.STARTING, TaskState.RUNNING].includes(observedState(task)))
  const unserved = resolveRoutes(tx).filter(
    ({ entry }) => !tx.tasksOfService(entry.ownerId).some(takesRequests),
  )
  return [
    ...(isExclusive && started.length > 1 ? ['both services run'] : []),
    ...unserved.map(({ entry }) => `route ${entry.id} has no task`),
  ]
}

t.test('a pruned service reports the wait that 0.5 stored as a text', async t => {
  let checked = 0
  for (const handover of handovers)
    for (let length = handover.setupLength; length < handover.transactions.length; length++) {
      const { store, clock } = replay(handover, length)
      const services = store.view(tx => tx.list('service'))
      const { id, retirement } = services.find(each => each.retirement?.waitsFor) ?? {}
      if (!id || !retirement) continue
      await convertOldShapes(store, clock.now())
      const wait = store.view(tx => retirementWait(tx.resolve('service', id)))
      t.equal(wait && waitCause(wait), `keeps serving until ${retirement.waitsFor}`)
      checked++
      break
    }
  t.ok(checked > 0, `${checked} recordings have such a wait`)
})

for (const handover of handovers)
  t.test(handover.name, async t => {
    const { setupLength, transactions } = handover
    const expected = replay(handover, transactions.length).store.view(outcomeOf)
    for (let length = setupLength; length < transactions.length; length++) {
      const world = replay(handover, length)
      const { store } = world
      const violations = new Set<string>()
      store.watch(() => {
        for (const text of store.view(tx => violationsOf(tx, handover))) violations.add(text)
      })
      for (const loop of world.parts.loops) loop.start()
      world.connect('n1')
      for (let step = 0; step < 20 && !equal(store.view(outcomeOf), expected); step++)
        await world.run(5 * SECOND)
      t.strictSame(
        [store.view(outcomeOf), [...violations]],
        [expected, []],
        `upgrade after ${length - setupLength} transactions`,
      )
    }
  })
