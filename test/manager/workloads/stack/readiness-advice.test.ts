// Goal: the plan advises a health check only for a replaced server that nothing else can judge,
// and points out a new port on which an unchanged container does not listen.
// Method: deploy with in-memory agents that report sockets, then plan a new image.
import t, { type Test } from 'tap'
import {
  type ContainerStatusInit,
  type ServiceSpecInit,
  UpdateOrder,
} from '../../../../proto/index.ts'
import { aStack, spec } from './fixture.ts'

const LISTENING = { sockets: { names: ['9000/tcp'] } }
const networks = [{ target: 'back' }]
const declared = { networks: [{ name: 'back', spec: {} }] }

async function isAdvised(
  t: Test,
  container: ContainerStatusInit,
  api: ServiceSpecInit = {},
  web: ServiceSpecInit = { task: { networks } },
): Promise<boolean> {
  const s = await aStack(t)
  s.w.agent('n1').details = () => ({ container })
  const release = (image: string): ServiceSpecInit[] => [
    spec('api', image, { ...api, task: { ...api.task, networks } }),
    spec('web', 'v1', web),
  ]
  await s.deploy(release('v1'), declared)
  const { steps } = await s.start(release('v2'), { ...declared, dryRun: true })
  return JSON.stringify(steps).includes('add a healthcheck')
}

t.test('an internal server without a health check gets advice', async t => {
  t.ok(await isAdvised(t, LISTENING))
})

t.test('other services get none', async t => {
  const healthcheck = { test: ['CMD', 'true'] }
  t.notOk(await isAdvised(t, {}), 'a worker')
  t.notOk(await isAdvised(t, { ...LISTENING, health: 'healthy' }), 'a check in the image')
  t.notOk(await isAdvised(t, LISTENING, { task: { container: { healthcheck } } }), 'a check')
  t.notOk(await isAdvised(t, LISTENING, { endpoint: { ports: [{ target: 9000 }] } }), 'a port')
  t.notOk(await isAdvised(t, LISTENING, {}, {}), 'no other service can reach it')
})

t.test('a stop-first change to a port that is closed gets advice', async t => {
  const s = await aStack(t)
  s.w.agent('n1').details = () => ({ container: { listeners: { ports: [80, 81] } } })
  const release = (port: number, image = 'v1', order = UpdateOrder.STOP_FIRST) => [
    spec('web', image, { routes: [{ host: 'shop.test', port }], update: { order } }),
  ]
  const plan = async (services: ServiceSpecInit[]): Promise<string> =>
    JSON.stringify((await s.start(services, { dryRun: true })).steps)
  await s.deploy(release(80))
  t.match(await plan(release(88)), /not seen listening on port 88/)
  for (const other of [release(81), release(88, 'v2'), release(88, 'v1', UpdateOrder.START_FIRST)])
    t.notMatch(await plan(other), /not seen listening/)
})
