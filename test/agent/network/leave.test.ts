// Goal: networks and tasks that are no longer in the tables are removed from the node, unless a
// container still uses them.
// Method: run a node's network layer against a model kernel and engine, in virtual time.
import t from 'tap'
import { aState, aTable, aTask } from './builders.ts'
import { World } from './world.ts'

t.test('a removed network and its filter are kept until its last container is gone', async t => {
  const w = new World()
  w.networks.update(aState([aTable(5, ['h1'])]))
  await w.pass(100)
  const id = [...w.engine.networks.values()].find(network => network.name === 'n5')?.id ?? ''
  w.engine.inUse.add(id)
  w.networks.update(aState([], 2))
  await w.pass(10_000)
  t.ok(w.kernel.links.has('ovb1005'))
  t.ok(w.kernel.table)
  w.engine.inUse.clear()
  await w.pass(5_100)
  t.notOk(w.kernel.links.has('ovb1005'))
  t.notOk(w.kernel.links.has('ovx1005'))
  t.equal(w.kernel.table, undefined)
  t.notOk(w.engine.networks.has(id))
  t.equal(await w.metric('skein_dataplane_repairs_total'), 0)
  await w.networks.stop()
})

t.test('drops the connections of a removed task once', async t => {
  const w = new World()
  const endpoints = [aTask('a', '10.5.0.2', 'h1'), aTask('b', '10.5.0.3', 'h2')]
  w.networks.update(aState([aTable(5, ['h1'], { endpoints })]))
  await w.pass(100)
  w.networks.update(aState([aTable(5, ['h1'], { endpoints: endpoints.slice(0, 1) })], 2))
  await w.pass(20_000)
  t.strictSame(
    w.kernel.ran.filter(line => line.startsWith('conntrack')),
    ['conntrack -L --reply-src 10.5.0.3'],
  )
  await w.networks.stop()
})

for (const busy of ['nft', 'conntrack'])
  t.test(`a removal that arrives while ${busy} runs is applied before its cleanup`, async t => {
    const w = new World()
    const tasks = ['2', '3', '4'].map(last => aTask(last, `10.5.0.${last}`, 'h2'))
    const state = (revision: number) =>
      aState([aTable(5, ['h1'], { endpoints: tasks.slice(0, 4 - revision) })], revision)
    const cleanups: string[] = []
    const run = w.kernel.run.bind(w.kernel)
    let hasArrived = false
    w.kernel.run = (argv, input) => {
      if (argv[0] === 'conntrack')
        cleanups.push(`${argv.at(-1)} at revision ${w.networks.applied().revision}`)
      if (argv[0] === busy && !hasArrived) {
        hasArrived = true
        w.networks.update(state(3))
      }
      return run(argv, input)
    }
    w.networks.update(state(1))
    w.networks.update(state(2))
    await w.pass(1_000)
    t.strictSame(cleanups, ['10.5.0.4 at revision 2', '10.5.0.3 at revision 3'])
    await w.networks.stop()
  })
