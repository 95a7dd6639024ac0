// Goal: whichever step of a sealed copy or of its removal is interrupted, the copy ends up complete
// or leaves nothing behind, and the source keeps its data.
// Method: on a simulated cluster, repeat the copy and interrupt its first step, then its second,
// and so on. Only a cancellation may end without a copy.
import t from 'tap'
import {
  aBackedUpShop,
  clone,
  COPY,
  inventory,
  run,
  seenByCopy,
  shopData,
  stagingVolumes,
} from '../../../histories/clone-fixture.ts'
import type { SimulatedCluster } from '../../../histories/cluster.ts'
import { Interrupter, type OperationStep } from './interrupter.ts'

t.setTimeout(1_800_000)

type Fault = (cluster: SimulatedCluster, by: Interrupter, step: OperationStep) => Promise<unknown>

const remove = (cluster: SimulatedCluster) => run(cluster, `stack rm ${COPY} --detach`)

const OUTAGES: Record<string, Fault> = {
  'a change of leader': (_, interrupter) => interrupter.changeLeader(),
  "a daemon's restart": (_, interrupter, { nodes }) => interrupter.restartDaemons(nodes),
}
const CANCELLATIONS: Record<string, Fault> = {
  'a cancellation': remove,
  'a cancellation and a change of leader': (cluster, interrupter) =>
    remove(cluster).then(() => interrupter.changeLeader()),
}
const SOURCES = { 'live data': ['', 'two'], 'a backup': ['--at 1ms', 'one'] } as const

const isUp = (cluster: SimulatedCluster): boolean =>
  Object.keys(seenByCopy(cluster)).length === 3 && stagingVolumes(cluster).length === 0
const isGone = (cluster: SimulatedCluster): boolean =>
  cluster.store.view(tx => tx.byName('stack', COPY).length === 0) &&
  stagingVolumes(cluster).length === 0

/** Repeats `attempt` with each step chosen once, and at last with none. Returns their labels. */
async function forEachStep(
  interrupter: Interrupter,
  attempt: (choose: () => void, label: () => string) => Promise<OperationStep | undefined>,
): Promise<ReadonlySet<string>> {
  const tested = new Set<string>()
  for (let isDone = false; !isDone;) {
    const counts = new Map<string, number>()
    let label = ''
    const choose = (): void =>
      interrupter.choose(({ name }) => {
        counts.set(name, (counts.get(name) ?? 0) + 1)
        label = `${name} ${counts.get(name)}`
        return !tested.has(label)
      })
    isDone = !(await attempt(choose, () => label))
    interrupter.choose(() => false)
    tested.add(label)
  }
  return tested
}

for (const [source, [flags, value]] of Object.entries(SOURCES))
  for (const [fault, inject] of Object.entries({ ...OUTAGES, ...CANCELLATIONS }))
    t.test(`a copy of ${source} survives ${fault} at every step`, async t => {
      const shop = await aBackedUpShop(t)
      const { cluster } = shop
      shop.write('two')
      const [interrupter, before] = [new Interrupter(cluster), inventory(cluster)]
      const tested = await forEachStep(interrupter, async (choose, label) => {
        choose()
        t.match(await clone(cluster, `${flags} --detach`), { exit: 0 })
        const step = await interrupter.reach(() => isUp(cluster))
        if (step) await inject(cluster, interrupter, step)
        else interrupter.choose(() => false)
        if (!step || fault in OUTAGES) {
          await cluster.until(() => isUp(cluster), 60_000)
          t.same(seenByCopy(cluster), shopData(value), label())
          await remove(cluster)
        }
        await cluster.until(() => isGone(cluster), 60_000)
        t.same([inventory(cluster), shop.read()], [before, ['two', 'two', 'two']], label())
        return step
      })
      t.ok(tested.has('after swap 2'), 'a rename whose response is lost has been tested')
    })

for (const [fault, inject] of Object.entries(OUTAGES))
  t.test(`a removal survives ${fault} at every step`, async t => {
    const shop = await aBackedUpShop(t)
    const { cluster } = shop
    const [interrupter, before] = [new Interrupter(cluster), inventory(cluster)]
    const tested = await forEachStep(interrupter, async (choose, label) => {
      t.match(await clone(cluster), { exit: 0 })
      t.match(await run(cluster, `stack checkpoint ${COPY}`), { exit: 0 })
      choose()
      await remove(cluster)
      const step = await interrupter.reach(() => isGone(cluster))
      if (step) await inject(cluster, interrupter, step)
      await cluster.until(() => isGone(cluster), 60_000)
      t.same([inventory(cluster), shop.read()], [before, ['one', 'one', 'one']], label())
      return step
    })
    t.ok(tested.has('after delete 2'), 'a deletion whose response is lost has been tested')
  })
