// Goal: what a node reports about its memory appears in status, and is not in the node's object.
// Method: list the problems of a cluster whose node has a memory condition.
import t from 'tap'
import { make } from '../../../proto/codec.ts'
import { v1 } from '../../../proto/index.ts'
import { NODE } from '../../../services/permissions/objects.ts'
import { aCluster } from '../../manager/workloads/rollout/cluster.ts'
import { problemsIn } from './support.ts'

t.test('a shortage and a killed child process are problems', async t => {
  const { w, deploy, service } = await aCluster(t, ['n1'])
  await deploy('web', 'web:1', null)
  await w.run(12_000)
  const [task] = w.running(service('web').id)
  const memory = make(v1.MemoryCondition, {
    shortageAtMs: w.clock.now(),
    kills: 2,
    users: [{ name: 'leak.1', bytes: 2 ** 29 }],
    tasks: [{ taskId: task?.id ?? '', kills: 1, atLimit: true }],
  })
  await w.store.update(tx => {
    const node = tx.resolve('node', 'n1')
    tx.update('node', { ...node, description: node.description && { ...node.description, memory } })
  })
  t.same(
    (await problemsIn(w)).map(({ code, message }) => `${code}: ${message}`),
    [
      'node-out-of-memory: ran out of memory, and the kernel killed 2 processes; largest users: leak.1 (512 MiB)',
      'processes-killed: had 1 process killed, because web.1 reached its memory limit',
    ],
  )
  t.equal(NODE.redact?.(w.store.view(tx => tx.resolve('node', 'n1'))).description?.memory, null)
  await w.store.update(tx => {
    const node = tx.resolve('node', 'n1')
    const tasks = memory.tasks.map(each => ({ ...each, causeUnknown: true }))
    const description = node.description && { ...node.description, memory: { ...memory, tasks } }
    tx.update('node', { ...node, description })
  })
  t.match((await problemsIn(w))[1]?.message, /either web.1 reached .* or node .* ran out/)
})
