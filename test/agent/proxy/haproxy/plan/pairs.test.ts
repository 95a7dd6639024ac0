// Goal: a backend and its twin get the same servers, and only where the worker has declared both.
// Method: render real plans, and compare the configuration, the layout and the commands.
import t from 'tap'
import { formatLayout, withoutReload } from '../../../../../agent/proxy/haproxy/layout.ts'
import { filesOf } from '../../../../../agent/proxy/haproxy/plan/files.ts'
import { declaredBackends } from '../../../../../agent/proxy/haproxy/plan/pairs.ts'
import { planProxy } from '../../../../../agent/proxy/haproxy/plan/plan.ts'
import { diffContents } from '../../../../../agent/proxy/haproxy/socket/diff.ts'
import { CONFIG_FILE, type HaproxyPlan } from '../../../../../agent/proxy/haproxy/types.ts'
import { endpointEntry, proxyState, routeEntry } from '../../states.ts'

const HOST = { dir: '/d', version: [2, 6], hasIpv6: false } as const
const routes = [routeEntry('web', { host: 'web.test' })]
const empty = planProxy(proxyState({ routes }), HOST, undefined)
const served = planProxy(proxyState({ routes, endpoints: [endpointEntry('web', 80)] }), HOST, empty)

t.test('both backends list the servers, and only the twin has the filter', async t => {
  const sections = filesOf(served)
    .get(CONFIG_FILE)
    ?.split(/^(?=backend )/m)
  const [safe = '', twin = ''] = sections?.filter(it => it.startsWith('backend route0')) ?? []
  for (const section of [safe, twin]) t.match(section, /server \w+ 127\.0\.0\.1:80 /)
  t.notMatch(safe, 'filter')
  t.match(twin, 'filter')
})

t.test(
  'a worker that cannot be reloaded gets servers only in the backends that it has',
  async t => {
    const contentsOf = (plan: HaproxyPlan): HaproxyPlan => ({
      ...plan,
      backends: declaredBackends(plan),
    })
    const extended = (running: HaproxyPlan): readonly string[] =>
      diffContents('/d', contentsOf(running), contentsOf(withoutReload(served, running)), new Set())
        .batches.flat()
        .flatMap(({ text }) => /^add server (.*?)\//.exec(text)?.[1] ?? [])
    t.strictSame(extended(empty), ['route0', 'route0.unsafe'])
    const config = empty.config.replaceAll(/^backend \w+\.unsafe .*\n( .*\n)*/gm, '')
    t.strictSame(extended({ ...empty, config }), ['route0'])
  },
)

t.test('the layout lists no twin, which an older agent would give to a route', async t => {
  const { backends } = JSON.parse(formatLayout({ plan: served, binaryStamp: '', ports: [] }))
  t.has(backends, { length: 128, 0: ['route0'], 1: ['route1'] })
})
