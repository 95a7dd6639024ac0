// Goal: the volume commands show which nodes hold a volume and what uses it, and let the user
// choose between two copies of a volume.
// Method: run CLI commands against the real control API with an in-memory store and no engines.
import t from 'tap'
import { make } from '../../proto/codec.ts'
import { MountType, v1 } from '../../proto/index.ts'
import { LOG_FORMAT } from '../../proto/log-format.ts'
import { aNode } from '../manager/api/fixture.ts'
import { realControl } from './real-control.ts'

t.test('lists volumes with their nodes and consumers, and settles conflicting copies', async t => {
  const { skein, store } = await realControl(t)
  t.match(await skein('volume', 'create', '--label', 'a=b', 'new'), { code: 0, stdout: 'new\n' })
  t.match(await skein('volume', 'create', '--opt', 'colour=red', 'odd'), {
    stderr: /invalid option: "colour"/,
  })
  await store.update(tx => {
    for (const id of ['h1', 'h2']) tx.create('node', aNode(id))
    const copies = ['h1', 'h2'].map(nodeId => ({ nodeId, unclaimed: true }))
    const spec = { annotations: { name: 'data' } }
    tx.create('volume', make(v1.Volume, { id: 'v1', spec, copies, backup: { everyMs: 1 } }))
    const mounts = [{ type: MountType.VOLUME, source: 'data', target: '/data' }]
    const task = { container: { image: 'x', mounts } }
    tx.create(
      'service',
      make(v1.Service, { id: 's1', spec: { annotations: { name: 'db' }, task } }),
    )
  })
  const { stdout, stderr } = await skein('volume', 'ls')
  t.match(stdout, /^VOLUME NAME +DRIVER +NODE +SIZE +USED BY +LAST BACKUP\n/)
  t.match(stdout, /\ndata +local +host-h1 \(unused\), host-h2 \(unused\) +- +db +none yet\n/)
  t.match(stdout, /\nnew +local +- +-/)
  t.match(stderr, /volume data has data on host-h1 and host-h2; to choose which copy to use/)
  t.match(await skein('volume', 'settle', 'data', '--node', 'host-h2'), { code: 0 })
  const format = '{{range .Copies}}{{.Node}} {{end}}{{.Services}}'
  t.match(await skein('volume', 'inspect', '--format', format, 'data'), {
    stdout: 'host-h2 host-h1 [db]\n',
  })
  t.match((await skein('volume', 'ls', '--filter', 'label=a=b', '-q')).stdout, 'new\n')
  t.match(
    (await skein('volume', 'settle', 'new', '--node', 'h1')).stderr,
    /has no data for volume new/,
  )
  await store.update(tx => {
    const spec = tx.resolve('service', 'db').spec?.task ?? null
    tx.create('task', { ...make(v1.Task, { id: 'global', serviceName: 'db', nodeId: 'h1' }), spec })
  })
  t.match((await skein('volume', 'ls')).stdout, /\ndata +local +host-h1, host-h2 +-/)
})

t.test('shows whether each failover policy could be carried out', async t => {
  const { skein, store } = await realControl(t)
  await store.update(tx => {
    for (const [id, failoverProblem] of Object.entries({ a: '', b: 'no backup' }))
      tx.create(
        'volume',
        make(v1.Volume, { id, spec: { annotations: { name: id } }, failover: {}, failoverProblem }),
      )
  })
  t.match(await skein('volume', 'ls'), {
    stdout: /FAILOVER\na .*- +ready\nb .*- +not ready\n/,
    stderr: /^volume b cannot fail over if its node is lost: no backup\n$/,
  })
})

t.test('service replace gives up a volume only after confirmation', async t => {
  const { skein, store } = await realControl(t)
  await store.update(tx => {
    tx.create('node', aNode('h1'))
    for (const each of tx.list('cluster')) tx.update('cluster', { ...each, logFormat: LOG_FORMAT })
    const copies = [{ nodeId: 'gone', owner: 'db.2' }]
    tx.create(
      'volume',
      make(v1.Volume, { id: 'v1', spec: { annotations: { name: 'data' } }, copies }),
    )
    const mounts = [{ type: MountType.VOLUME, source: 'data', target: '/data' }]
    const task = { container: { image: 'x', mounts } }
    const spec = { annotations: { name: 'db' }, task, replicated: { replicas: 2 } }
    tx.create('service', make(v1.Service, { id: 's1', spec }))
    tx.create(
      'task',
      make(v1.Task, { id: 't1', serviceId: 's1', serviceName: 'db', slot: 2, spec: task }),
    )
  })
  const replace = (...words: string[]) => skein('service', 'replace', ...words)
  t.match(await replace('db.3'), { code: 1, stderr: 'db.3 has no task' })
  t.match(await replace('db'), { code: 1, stderr: 'skein service replace --yes db.2' })
  t.match(await replace('--dry-run', '--yes', 'db'), { code: 0, stdout: '  volume data\n' })
  t.match(await replace('--yes', 'db.2'), { code: 0, stdout: 'db.2 will start empty on host-' })
})

t.test('node rm names the volumes that no other node has', async t => {
  const { skein, store } = await realControl(t)
  await store.update(tx => {
    for (const id of ['h1', 'h2']) tx.create('node', aNode(id))
    for (const [name, ids] of Object.entries({ only: ['h1'], both: ['h1', 'h2'], none: [] })) {
      const copies = ids.map(nodeId => ({ nodeId }))
      tx.create('volume', make(v1.Volume, { id: name, spec: { annotations: { name } }, copies }))
    }
  })
  t.match(await skein('node', 'rm', '--force', 'h1'), { code: 0, stderr: /these volumes: only;/ })
  t.match(await skein('node', 'rm', '--force', 'h2'), { code: 0, stderr: /these volumes: both;/ })
})
