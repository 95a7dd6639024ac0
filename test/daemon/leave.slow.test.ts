// Goal: a worker that leaves keeps its standalone containers, and none of them runs twice.
// Method: leave a cluster in virtual time, and clear a recording executor with the response.
import t, { type Test } from 'tap'
import { clearEngine } from '../../daemon/member/clear-engine.ts'
import { createContainer } from '../../manager/api/container/container.ts'
import { leaveCluster } from '../../manager/api/node/node.ts'
import { make } from '../../proto/codec.ts'
import { v1 } from '../../proto/index.ts'
import type { Caller } from '../../proto/service.ts'
import { aTaskSpec, aWorld, SECOND } from '../manager/world.ts'

async function leftCluster(t: Test, more: object = {}) {
  const w = await aWorld(t, ['n1', 'n2'])
  const deps = { ...w.deps, nodeId: () => 'n1' }
  const spec = make(v1.StandaloneContainerSpec, {
    annotations: { name: 'box' },
    task: aTaskSpec({}),
    engineConfig: Buffer.from('{"Image":"beat:1"}'),
    restartPolicy: 'always',
    ...more,
  })
  const { container } = await createContainer(deps, { spec })
  await w.run(2 * SECOND)
  const node = () =>
    w.store.view(tx => tx.get('task', tx.get('container', container.id)?.taskId ?? '')?.nodeId)
  const home = node() ?? ''
  const setPower = async (isOn: boolean): Promise<void> => {
    w.agent(home).silent = !isOn
    if (isOn) w.agent(home).connect()
    else w.agent(home).cut()
    await w.run(70 * SECOND)
  }
  const response = await leaveCluster(deps, { force: false }, { nodeId: home } as Caller)
  await setPower(false)
  const calls: string[] = []
  const listed = [
    { containerId: 'box', taskId: container.taskId, phase: 'running', isStandalone: true },
    { containerId: 'web.1', taskId: 'other', phase: 'running' },
  ] as const
  const executor = {
    list: async () => listed,
    setAside: async (id: string) => void calls.push(`set aside ${id}`),
    discard: async (id: string) => void calls.push(`discard ${id}`),
    defaultBridge: { clear: async () => undefined },
  }
  await clearEngine(executor, { list: async () => [] } as never, response.stayingTaskIds)
  return { w, home, node, calls, setPower }
}

t.test('a container keeps running, and is not recreated when its node is removed', async t => {
  const { w, home, node, calls } = await leftCluster(t)
  t.strictSame(calls, ['discard web.1'])
  t.equal(node(), home)
  await w.store.update(tx => tx.delete('node', home))
  await w.run(10 * SECOND)
  t.equal(node(), undefined)
})

t.test('a container that needs the cluster is set aside, and recreated elsewhere', async t => {
  const files = [{ path: '/srv/beat.conf', data: Buffer.from('every minute'), mode: 0o644 }]
  const { home, node, calls } = await leftCluster(t, { files })
  t.strictSame(calls, ['set aside box', 'discard web.1'])
  t.equal(node(), home === 'n1' ? 'n2' : 'n1')
})

t.test('once the host has rejoined, its loss recreates the container again', async t => {
  const { home, node, setPower } = await leftCluster(t)
  await setPower(true)
  t.equal(node(), home)
  await setPower(false)
  t.equal(node(), home === 'n1' ? 'n2' : 'n1')
})
