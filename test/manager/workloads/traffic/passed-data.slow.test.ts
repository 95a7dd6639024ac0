// Goal: a port or route that passes between services never leads to a task with other data than
// the revision that was given it, so no acknowledged write ends up in the wrong volume.
// Method: run the leader's loops with in-memory agents, and resolve ports and routes as nodes do.
import t, { type Test } from 'tap'
import { make } from '../../../../proto/codec.ts'
import { MountType, type ServiceSpecInit, TaskState, v1 } from '../../../../proto/index.ts'
import { caller } from '../../api/fixture.ts'
import { SECOND } from '../../world.ts'
import { aSite, spec } from './site.ts'

t.setTimeout(300_000)

const ENTRANCES = {
  port: (n: number) => ({ endpoint: { ports: [{ published: 8080 + n, target: 80 }] } }),
  route: (n: number) => ({ routes: [{ host: `${n}.test`, port: 80 }] }),
}
const KEYS = { port: ['8080', '8081'], route: ['0.test', '1.test'] }

async function withVolumes(t: Test) {
  const site = await aSite(t)
  for (const name of ['v0', 'v1']) {
    const request = make(v1.CreateVolumeRequest, { spec: { annotations: { name } } })
    await site.control.createVolume(request, caller)
  }
  return site
}

const DATA = {
  volume: (n: number) => ({ mounts: [{ type: MountType.VOLUME, source: `v${n}`, target: '/d' }] }),
  database: (n: number) => ({ env: [`DATABASE_URL=postgres://db/${n}`] }),
}
const CASES = (['port', 'route'] as const).flatMap(kind =>
  (['volume', 'database'] as const).map(data => [kind, data] as const),
)

for (const [kind, data] of CASES)
  for (const late of ['a', 'b'])
    t.test(`services swap a ${kind} with its ${data}, and ${late} starts late`, async t => {
      const { control, deploy, run, served, entries, agent } = await withVolumes(t)
      // The image tells which data a task writes to.
      const holder = (name: string, n: number): ServiceSpecInit =>
        spec(name, `${name}${n}`, {
          ...ENTRANCES[kind](n),
          task: { container: DATA[data](n) },
        })
      await deploy(holder('a', 0), holder('b', 1))
      await run(70 * SECOND)
      const usual = agent.outcome
      agent.outcome = task => (task.serviceName === late ? TaskState.STARTING : usual(task))
      const services = [holder('a', 1), holder('b', 0)]
      const plan = await control.deployStack(
        make(v1.DeployStackRequest, { name: 'shop', services }),
        caller,
      )
      const seen = KEYS[kind].map(() => new Set<string>())
      for (let step = 0; step < 400; step++) {
        await run(SECOND / 4)
        if (step === 80)
          for (const task of agent.tasks.values())
            if (task.serviceName === late && task.desiredState === TaskState.RUNNING)
              agent.report(task, TaskState.RUNNING)
        const closed = entries().flatMap(({ id, route }) => (route?.closed ? id : []))
        for (const [n, key] of KEYS[kind].entries())
          if (served()[key] && !closed.includes(key)) seen[n]?.add(served()[key] ?? '')
      }
      t.same(
        seen.map(each => [...each].filter(backend => backend !== '')),
        [
          ['a0:80', 'b0:80'],
          ['b1:80', 'a1:80'],
        ],
      )
      t.match(JSON.stringify(plan.steps), /may use other data.* until b serves it/)
    })

t.test('an old task of the successor does not serve a port that comes with a volume', async t => {
  const { deploy, run, served, agent } = await withVolumes(t)
  const data = {
    task: { container: { mounts: [{ type: MountType.VOLUME, source: 'v0', target: '/d' }] } },
  }
  const ports = (...numbers: number[]) => ({
    endpoint: { ports: numbers.map(published => ({ published, target: 80 })) },
  })
  await deploy(spec('a', 'a', { ...data, ...ports(8080) }), spec('b', 'b', ports(8081)))
  await run(70 * SECOND)
  const usual = agent.outcome
  agent.outcome = task => (task.spec?.container?.mounts.length ? TaskState.FAILED : usual(task))
  await deploy(spec('b', 'b', { ...data, ...ports(8080, 8081) }))
  await run(30 * SECOND)
  t.same(served(), { 8081: 'b:80' })
})
