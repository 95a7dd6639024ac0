import { type CommandScenario, scenario } from './scenario.ts'

export const ROUTES: readonly CommandScenario[] = [
  scenario('route logs', async c => {
    await c.ok(
      '--status 5xx --since 1h other.localhost',
      /no route currently matches other.localhost/,
    )
    await c.ok('--slow other.localhost', /no route currently matches other.localhost/)
    await c.misused('--status bad', /such as 5xx/)
  }),
  scenario('route ls', async c => {
    await c.ok('', /^ROUTE +TARGET +STATE +READY +NODES +DNS +CERTIFICATE\n/)
    await c.failsWithoutDaemon()
  }),
  scenario('route stats', async c => {
    await c.ok('', /^ROUTE +TARGET +REQ\/S +5XX\/S +IN FLIGHT +MEAN +MAX +2XX +3XX +4XX +5XX\n/)
    await c.fails('other.localhost', /no route matches other.localhost/)
  }),
  scenario('route why', async c => {
    const create =
      'service create --detach --name routed --replicas 0 --route routed.localhost:8080'
    await c.skein(`${create} skein/tools:1`)
    await c.ok('routed.localhost/cart', /target: service routed, port 8080, 0 of 0 tasks ready/)
    await c.fails('other.localhost', /no route matches other.localhost/)
    await c.skein('service rm routed')
  }),
]
