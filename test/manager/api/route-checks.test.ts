// Goal: the network checks of ListRoutes report what a proxy lacks, and end in time.
// Method: call them in virtual time, with scripted proxies and a resolver that never responds.
import t from 'tap'
import { checkHosts, checkNodes } from '../../../manager/api/route/checks.ts'
import { make } from '../../../proto/codec.ts'
import { v1 } from '../../../proto/index.ts'
import { runProxies } from '../../support/proxy-traffic.ts'
import { aWorld, SECOND } from '../world.ts'

const aRoute = (host: string) => make(v1.RouteStatus, { id: host, host })

t.test('reports the nodes that lack a route or do not respond', async t => {
  const ids = ['n1', 'n2']
  const w = await aWorld(t, ids)
  await runProxies(w, nodeId => (nodeId === 'n1' ? [] : undefined))
  const openStream = w.dispatcher.openStream.bind(w.dispatcher)
  const deps = { ...w.deps, nodeId: () => 'n1', openStream }
  const nodes = ids.map(nodeId => make(v1.RouteNodeStatus, { nodeId, state: 'serving' }))
  const [checked] = await Promise.all([
    checkNodes(deps, nodes, [aRoute('a.test')]),
    w.run(6 * SECOND),
  ])
  t.match(checked.nodes, [
    { problem: /route a.test is not in force/ },
    { problem: /could not be queried/ },
  ])
})

t.test(
  'a resolver that hangs gets few lookups, whose names are reported as unverified',
  async t => {
    const w = await aWorld(t, ['n1'])
    const hang = (): Promise<never> => new Promise(() => undefined)
    const internet = { resolveHost: hang, resolveText: hang, request: hang, probe: hang }
    const routes = Array.from({ length: 50 }, (_, at) => aRoute(`s${at}.test`))
    const deps = { ...w.deps, nodeId: () => 'n1', internet }
    const [checks] = await Promise.all([checkHosts(deps, routes), w.run(6 * SECOND)])
    t.equal(checks.size, 8)
    t.match(checks.get('s0.test'), { verdict: 'unverified', problem: /did not finish within 5 s/ })
  },
)
