// Goal: a purge reaches every node, and a stack's name gives no access to its predecessor's logs.
// Method: call the Control API and the authorizer on in-memory managers in virtual time.
import t from 'tap'
import { principalOf } from '../../../../manager/access/principal.ts'
import { TARGETS } from '../../../../manager/access/targets.ts'
import { controlHandlers } from '../../../../manager/api/control.ts'
import { make } from '../../../../proto/codec.ts'
import {
  type AgentMessage,
  type LogsRequestInit,
  type ManagerMessage,
  v1,
} from '../../../../proto/index.ts'
import { duplexPair } from '../../../../runtime/duplex.ts'
import { cutoffMs } from '../../../../services/logs/cutoffs.ts'
import { STACK_LABEL } from '../../../../services/project/compose-project.ts'
import { aSpec, aTask, bench, caller } from '../../api/fixture.ts'
import { aDescription } from '../../fake-agent.ts'
import { aWorld } from '../../world.ts'

t.test('a node that was down receives a purge when it returns', async t => {
  const w = await aWorld(t, ['n1', 'n2'])
  const control = controlHandlers({ ...w.deps, nodeId: () => 'n1' })
  const purge = async (name: string) => control.purgeLogs({ name }, caller)
  const connect = async (): Promise<string[]> => {
    const [agent, leader] = duplexPair<ManagerMessage, AgentMessage>()
    const received: string[] = []
    agent.onMessage(each => {
      if (each.message === 'logPurges')
        received.push(each.logPurges.purges.map(({ owner }) => owner).join())
    })
    w.dispatcher.session({ nodeId: 'n2', address: '10.1.1.1:99' }, leader)
    const description = aDescription('n2')
    agent.send(make(v1.AgentMessage, { hello: { description, protocol: 1, takesPatches: true } }))
    await w.run(500)
    return received
  }
  w.agent('n2').cut()
  await w.run(60_000)
  t.match((await purge('Shop')).warnings, [/does not exist/, /when they reconnect: n2$/])
  const received = await connect()
  await purge('blog')
  await w.run(50)
  t.same(received, ['shop', 'shop,blog'])
  t.same((await control.getCluster({}, caller)).cluster?.logPurges, [])
  await t.rejects(purge('*'), { code: 'InvalidArgument' })
})

t.test("a role reads a name's current logs, and those that it could always read", async t => {
  const { store, clock, control } = await bench()
  const step = async (action: () => unknown): Promise<number> => {
    clock.advance(1_000)
    await action()
    return clock.now()
  }
  const addTeam = (id: string, stacks = ['sh*']) =>
    step(() =>
      store.update(tx => {
        const annotations = { name: id }
        tx.create(
          'role',
          make(v1.Role, { id, spec: { annotations, rights: ['view', 'logs'], stacks } }),
        )
        tx.create('credential', make(v1.Credential, { id, spec: { annotations, roles: [id] } }))
      }),
    )
  const authorize = (id: string, request: LogsRequestInit) =>
    store.view(tx =>
      TARGETS.logs(
        { tx, person: principalOf(tx, id, 0), right: 'logs', method: 'Logs.Subscribe' },
        make(v1.LogsRequest, request),
      ),
    )
  const startOf = (id: string): number =>
    cutoffMs(authorize(id, { stacks: ['shop'] }).grant?.cutoffs ?? [], 'shop')
  const request = make(v1.DeployStackRequest, { name: 'shop', services: [aSpec('shop_web')] })
  const deploy = () => step(() => control.deployStack(request, caller))

  const oldMs = await addTeam('old')
  const firstMs = await deploy()
  await addTeam('colleague')
  await deploy()
  t.same(['old', 'colleague'].map(startOf), [oldMs, firstMs])
  const left = aTask('left', { serviceId: 'gone', serviceLabels: { [STACK_LABEL]: 'shop' } })
  await store.update(tx => tx.create('task', left))
  await step(() => control.removeStack({ name: 'shop' }, caller))
  const newMs = await addTeam('new')
  t.same(['old', 'new'].map(startOf), [oldMs, newMs], 'before the name is used again')
  t.same(authorize('old', { targets: ['left'] }).targets, ['left'])
  t.throws(() => authorize('new', { targets: ['left'] }), { code: 'NotFound' })
  const secondMs = await deploy()
  await addTeam('auditor', ['*'])
  await addTeam('late')
  t.same(['old', 'new', 'late', 'auditor'].map(startOf), [oldMs, newMs, secondMs, 0])
})
