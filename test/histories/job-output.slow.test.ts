// Goal: whatever a job's task writes to its own anonymous volumes is set aside, unless the user has
// declared it disposable, and a job that has accumulated too much waits.
// Method: run the real CLI against simulated nodes, on which every task writes to its volumes.
import t, { type Test } from 'tap'
import { make } from '../../proto/codec.ts'
import { TaskState, v1 } from '../../proto/index.ts'
import { OUTPUT_BYTES_MAX, OUTPUT_VOLUMES_MAX } from '../../services/data/job-output.ts'
import { isSetAsideVolume, SET_ASIDE_LABEL } from '../../services/data/set-aside.ts'
import { aCluster } from './cluster.ts'

const TICK_MS = 5_000
const SCHEDULE = { schedule: '@every 5s' }
const SCHEDULED = { image: 'tool:1', 'x-skein': SCHEDULE }
const PREFERRED = { volumes: { '/out': { locality: 'preferred' } } }

async function deployed(t: Test, services: object, { fails = false } = {}) {
  const cluster = await aCluster(t, { nodes: [{}] })
  const started = new Set<string>()
  for (const node of cluster.nodes) {
    node.imageVolumes.set('tool:1', ['/out'])
    const { outcome } = node
    node.outcome = task => {
      started.add(task.id)
      return fails ? TaskState.FAILED : outcome(task)
    }
  }
  const deploy = (changed: object) =>
    cluster.deploy({ 'compose.yml': JSON.stringify({ services: changed }) }, '--detach')
  t.match(await deploy(services), { exit: 0 })
  const output = async (...argv: string[]) => (await cluster.skein(...argv)).output
  const setAside = () => cluster.store.view(tx => tx.list('volume').filter(isSetAsideVolume))
  return { cluster, deploy, started, output, setAside }
}

for (const mode of ['replicated-job', 'global-job'])
  t.test(`a scheduled ${mode} is reported early, and waits at its limit`, async t => {
    const work = { ...SCHEDULED, deploy: { mode } }
    const { cluster, started, output, setAside } = await deployed(t, { work })
    await cluster.run(5 * TICK_MS)
    t.notMatch(await output('status'), 'set aside')
    await cluster.run(7 * TICK_MS)
    const early = await output('status')
    t.match(early, /has set aside 1\d volumes .* from \/out[^]*"tmpfs: \[\/out\]"/)
    await cluster.run(OUTPUT_VOLUMES_MAX * TICK_MS)
    t.same([started.size, setAside().length], [OUTPUT_VOLUMES_MAX, OUTPUT_VOLUMES_MAX])
    t.match(await output('why', 'app_work'), /has set aside 100 volumes[^]*tmpfs/)
    const { problems } = await cluster.during(cluster.api.control.listProblems({}))
    t.match(
      problems.filter(({ code }) => code === 'set-aside-data'),
      { length: 1, 0: { name: 'app_work', severity: 'critical' } },
    )

    const [, filter = ''] = /--filter '?([^\s']+)/.exec(early) ?? []
    const names = (await output('volume', 'ls', '-q', '--filter', filter)).trim().split('\n')
    t.equal(names.length, OUTPUT_VOLUMES_MAX)
    for (const id of names.slice(0, 3))
      await cluster.during(cluster.api.control.removeVolume({ id }))
    await cluster.run(6 * TICK_MS)
    t.equal(started.size, OUTPUT_VOLUMES_MAX + 3)
  })

for (const [name, keys] of Object.entries({
  'a tmpfs': { tmpfs: ['/out'] },
  'preferred locality': { volumes: ['/out'], 'x-skein': { ...SCHEDULE, ...PREFERRED } },
}))
  t.test(`a job waits at its size limit, but not with ${name}, and holds up no other`, async t => {
    const other = { ...SCHEDULED, image: 'other:1' }
    const { cluster, deploy, started, output, setAside } = await deployed(t, {
      work: SCHEDULED,
      other,
    })
    await cluster.run(1.5 * TICK_MS)
    await cluster.during(
      cluster.store.update(tx => {
        for (const each of tx.list('volume'))
          if (each.setAside)
            tx.update('volume', {
              ...each,
              setAside: { ...each.setAside, bytes: OUTPUT_BYTES_MAX },
            })
      }),
    )
    started.clear()
    await cluster.run(3 * TICK_MS)
    t.same([started.size, setAside().length], [3, 1])
    await deploy({ work: { ...SCHEDULED, ...keys }, other })
    started.clear()
    await cluster.run(3 * TICK_MS)
    t.ok(started.size >= 6)
    t.equal(setAside().length, 1)
    t.notMatch(await output('status'), 'starts no task')
  })

t.test('every attempt of a job that is retried without a limit is set aside', async t => {
  const work = { image: 'tool:1', deploy: { mode: 'replicated-job' } }
  const { cluster, started, setAside } = await deployed(t, { work }, { fails: true })
  await cluster.run(900_000)
  t.ok(started.size > 6, 'more than the task history retains')
  t.equal(setAside().length, started.size)
})

for (const mode of ['replicated', 'global'])
  t.test(`a step of a ${mode} service sets aside the volumes that no slot keeps`, async t => {
    const pre_start = [{ image: 'tool:1', command: 'migrate' }]
    const web = { image: 'site:1', volumes: ['/kept'], pre_start, deploy: { mode } }
    const { cluster, output } = await deployed(t, { web })
    await cluster.run(30_000)
    t.same(
      (await output('volume', 'ls', '--set-aside'))
        .match(/(?<=app_web-before\.1:)\S+/g)
        ?.toSorted(),
      mode === 'global' ? ['/kept', '/out'] : ['/out'],
    )
  })

for (const [name, flags, keys, count] of [
  ['sets aside its volume', [], {}, 1],
  ['with --rm sets nothing aside', ['--rm'], {}, 0],
  ['sets no preferred volume aside', [], { volumes: ['/out'], 'x-skein': PREFERRED }, 0],
] as const)
  t.test(`a one-off command ${name}`, async t => {
    const tool = { image: 'tool:1', deploy: { replicas: 0 }, ...keys }
    const { cluster, setAside } = await deployed(t, { tool })
    t.match(await cluster.skein('run', '--detach', ...flags, 'app_tool', 'true'), { exit: 0 })
    await cluster.run(10_000)
    t.equal(setAside().length, count)
  })

t.test("a user's label does not count against a job", async t => {
  const { cluster, started } = await deployed(t, { work: SCHEDULED })
  const labels = { [SET_ASIDE_LABEL]: 'app_work.1:/out' }
  await cluster.during(
    cluster.store.update(tx => {
      const volume = { spec: { annotations: { name: 'own', labels } } }
      const setAside = { bytes: OUTPUT_BYTES_MAX }
      tx.create('volume', make(v1.Volume, { id: 'own', ...volume, setAside }))
    }),
  )
  await cluster.run(3.5 * TICK_MS)
  t.equal(started.size, 3)
})
