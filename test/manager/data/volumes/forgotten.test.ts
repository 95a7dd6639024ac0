// Goal: a service that restored cluster state does not know never starts away from its data.
// Method: create it through the API while only some engines have its volume.
import t from 'tap'
import { controlHandlers } from '../../../../manager/api/control.ts'
import type { OpenStream } from '../../../../manager/nodes/dispatcher/streams.ts'
import { make } from '../../../../proto/codec.ts'
import { MountType, v1 } from '../../../../proto/index.ts'
import { caller } from '../../api/fixture.ts'
import { aWorld } from '../../world.ts'
import { serveEngine } from './fake-engine.ts'

for (const [name, holders, expected] of [
  ['starts on the only node that has the volume', ['n3'], ['n3']],
  ['waits for a choice if a move has left a second volume', ['n2', 'n3'], []],
] as const)
  t.test(name, async t => {
    const w = await aWorld(t, ['n1', 'n2', 'n3'])
    for (const id of w.agents.keys()) serveEngine(w, id, () => undefined)
    for (const id of holders)
      serveEngine(w, id, path =>
        path === '/volumes/data' ? { json: { Name: 'data' } } : undefined,
      )
    const openStream: OpenStream = (nodeId, request) => w.dispatcher.openStream(nodeId, request)
    const control = controlHandlers({ ...w.deps, nodeId: () => 'n1', openStream })
    const mounts = [{ type: MountType.VOLUME, source: 'data', target: '/data' }]
    const task = { container: { image: `app@sha256:${'1'.repeat(64)}`, mounts } }
    const spec = make(v1.ServiceSpec, { annotations: { name: 'late' }, task })
    await Promise.all([control.createService({ spec }, caller), w.run(20_000)])
    const { id } = w.store.view(tx => tx.resolve('service', 'late'))
    t.same(
      w.running(id).map(({ nodeId }) => nodeId),
      expected,
    )
  })
