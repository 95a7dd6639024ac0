// Goal: while a forward_auth port changes, each auth task is reached on the port that it has, but
// never on one that the route has not declared.
// Method: deploy with in-memory agents, whose tasks listen on 80 and the port in the image's name.
import t from 'tap'
import { make } from '../../../../proto/codec.ts'
import { v1 } from '../../../../proto/index.ts'
import { caller } from '../../api/fixture.ts'
import { aSite, spec } from './site.ts'

const slowly = { parallelism: 1, delayMs: 40_000 }
const auth = (port: number) =>
  spec('auth', `p${port}`, {
    replicated: { replicas: 2 },
    update: slowly,
    routes: [{ host: 'auth.test', port: 80 }],
  })
const web = (port: number, path = '/verify') =>
  spec('web', 'p80', {
    routes: [{ host: 'a.test', port: 80, forwardAuth: { service: 'auth', port, path } }],
  })

t.test('tasks fall back to the port of their own revision', async t => {
  const { deploy, entries, agent, control, service } = await aSite(t)
  agent.details = task => ({
    container: { listeners: { ports: [80, Number(task.spec?.container?.image.slice(1))] } },
  })
  const fallbacks = () =>
    entries()
      .flatMap(({ authFallbacks }) => authFallbacks?.tasks ?? [])
      .map(({ taskId, port }) => `${agent.tasks.get(taskId)?.spec?.container?.image}:${port}`)
  await deploy(auth(9000), web(9000))
  t.same(fallbacks(), [])
  await deploy(auth(9001), web(9001))
  t.same(fallbacks(), ['p9000:9000'])
  const rollback = make(v1.UpdateServiceRequest, { id: service('web').id, rollback: true })
  await control.updateService(rollback, caller)
  t.same(fallbacks(), ['p9001:9001'], 'in a rollback')
  await deploy(auth(9001), web(9001, '/other'))
  t.same(fallbacks(), [], 'the old port may approve anything on another path')
})
