// Goal: a canary that returns 5xx responses is reverted early, and other canaries are not, despite
// unresponsive nodes, restarted counters and leader changes.
// Method: run the leader's loops in virtual time, with proxies that send each task one request a
// second.
import t, { type Test } from 'tap'
import { loopDeps } from '../../../../manager/controller/loop.ts'
import { rollouts } from '../../../../manager/workloads/rollout/loop.ts'
import { make } from '../../../../proto/codec.ts'
import { RolloutCode, RolloutVerdict, v1 } from '../../../../proto/index.ts'
import { runProxies } from '../../../support/proxy-traffic.ts'
import { SECOND } from '../../world.ts'
import { aCluster, CANARY, MINUTE, THREE } from './cluster.ts'

const ROUTED = { ...THREE, routes: [{ host: 'shop.example.com', path: '/', port: 80 }] }
const isNew = (image: string): boolean => image === 'web:2'

async function aRoutedService(t: Test, spec: object = ROUTED) {
  const { w, service, deploy, images } = await aCluster(t)
  await w.store.update(tx => {
    const ingress = { annotations: { name: 'ingress' }, driver: 'overlay', ingress: true }
    tx.create('network', make(v1.Network, { id: 'ingress', spec: ingress }))
  })
  await deploy('web', 'web:1', null, spec)
  const counted = new Map<string, { status_2xx: number; status_5xx: number }>()
  const proxies = {
    silent: new Set<string>(),
    queries: 0,
    is503: false,
    restart: () => counted.clear(),
  }
  await runProxies(w, nodeId => {
    proxies.queries++
    if (proxies.silent.has(nodeId)) return undefined
    // Proxies still report the tasks that have left.
    const tasks = w.tasks(service('web').id).filter(({ status }) => status?.runningAtMs)
    return [
      {
        tasks: tasks.map(({ id }) => ({
          taskId: id,
          counters: counted.get(id) ?? {},
          unavailable: proxies.is503 ? (counted.get(id)?.status_5xx ?? 0) : 0,
        })),
      },
    ]
  })
  const serve = async (ms: number, fails: (image: string, second: number) => boolean) => {
    for (let second = 0; second < ms / SECOND; second++) {
      for (const { id, spec } of w.running(service('web').id)) {
        const counters = counted.get(id) ?? { status_2xx: 0, status_5xx: 0 }
        counters[fails(spec?.container?.image ?? '', second) ? 'status_5xx' : 'status_2xx']++
        counted.set(id, counters)
      }
      await w.run(SECOND)
    }
  }
  const update = (rollout: object = CANARY) => deploy('web', 'web:2', rollout, spec)
  const release = (image: string) => deploy('web', image, null, spec)
  return { w, release, proxies, serve, update, images, rollout: () => service('web').rollout }
}

t.test("a canary's own 503 responses count as errors", async t => {
  const { proxies, serve, update, rollout } = await aRoutedService(t)
  proxies.is503 = true
  await update()
  await serve(15 * SECOND, isNew)
  t.equal(rollout()?.reason?.code, RolloutCode.CANARY_SERVER_ERRORS)
})

t.test('a canary that returns 500 is reverted long before its bake time ends', async t => {
  const { w, proxies, serve, update, images, rollout } = await aRoutedService(t)
  // The old tasks have a history of errors, which must not excuse the canary.
  await serve(MINUTE, () => true)
  proxies.silent.add('n3')
  await update()
  await serve(15 * SECOND, isNew)
  t.equal(rollout()?.reason?.code, RolloutCode.CANARY_SERVER_ERRORS)
  t.match(
    rollout()?.message,
    /^rolled back: canary: 1 new task \(alongside 3 old\) returned too many errors; 5xx responses: 100%, (\d+) of \1 \(old tasks: 0%, 0 of \d+\)$/,
  )
  t.same(images('web'), ['web:1', 'web:1', 'web:1'])
  proxies.queries = 0
  await w.run(MINUTE)
  t.equal(proxies.queries, 0, 'sampling stops with the canary')
})

for (const [what, fails] of [
  ['a stray error', (image, second) => isNew(image) && second === 9],
  ['errors of all tasks', (_image, second) => second % 2 === 0],
] as const satisfies readonly [string, (image: string, second: number) => boolean][])
  t.test(`a canary is promoted despite ${what} and restarted counters`, async t => {
    const { proxies, serve, update, rollout } = await aRoutedService(t)
    await serve(MINUTE, () => false)
    await update()
    await serve(20 * SECOND, fails)
    proxies.restart()
    await serve(2 * MINUTE, (image, second) => fails(image, second + 20))
    t.equal(rollout()?.verdict, RolloutVerdict.ROLLOUT_PROMOTED)
    t.match(rollout()?.message, /none failed; 5xx responses: [\d.]+%, [1-9]\d* of 1\d\d \(old/)
  })

t.test('a manual canary shows its counts, rarely stores them, and is not reverted', async t => {
  const { w, serve, update, rollout } = await aRoutedService(t)
  await update({ canary: { tasks: 1, manual: true } })
  await serve(5 * MINUTE, isNew)
  let writes = 0
  w.store.watch(({ changes }) => void (writes += changes.filter(c => c.kind === 'service').length))
  await serve(5 * MINUTE, isNew)
  t.match(
    rollout()?.message,
    /promoted or rolled back; 5xx responses: 100%, 1\d{3} of 1\d{3} \(old/,
  )
  t.ok(writes > 0 && writes <= 5, `${writes} writes`)
})

t.test('a new leader continues from the stored counts', async t => {
  const { w, serve, update, rollout } = await aRoutedService(t)
  await update()
  await serve(30 * SECOND, () => false)
  const stored = rollout()?.reason?.canary?.responses?.total ?? 0
  await w.parts.loops.find(({ name }) => name === 'rollouts')?.stop()
  const successor = rollouts({
    ...loopDeps(w.deps),
    openStream: (nodeId, request) => w.dispatcher.openStream(nodeId, request),
  })
  successor.start()
  await serve(20 * SECOND, isNew)
  await successor.stop()
  const { total = 0, errors = 0 } = rollout()?.reason?.canary?.responses ?? {}
  t.equal(rollout()?.reason?.code, RolloutCode.CANARY_SERVER_ERRORS)
  t.ok(stored > 0)
  t.equal(total - errors, stored)
})

t.test('the proxies are not queried for a service without routes', async t => {
  const { proxies, serve, update, rollout } = await aRoutedService(t, THREE)
  await update()
  await serve(2 * MINUTE, isNew)
  t.equal(rollout()?.verdict, RolloutVerdict.ROLLOUT_PROMOTED)
  t.equal(proxies.queries, 0)
})

t.test('bad releases become neither the baseline nor the working revision', async t => {
  const { serve, release, images } = await aRoutedService(t)
  const isBad = (image: string): boolean => image.startsWith('bad')
  await serve(5 * SECOND, isBad)
  for (const releases of [['bad:1'], ['bad:2', 'bad:3']]) {
    for (const image of releases) {
      await release(image)
      await serve(11 * SECOND, isBad)
    }
    await serve(20 * SECOND, isBad)
    t.same(images('web'), ['web:1', 'web:1', 'web:1'], releases.join())
    await release('web:1')
  }
})
