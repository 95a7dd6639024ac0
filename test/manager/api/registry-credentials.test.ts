// Goal: a service's stored registry credentials are used only for callers who can deploy it.
// Method: resolve a spec that has the service's name, and record the requests to engines.
import t from 'tap'
import type { ControlDeps } from '../../../manager/api/deps.ts'
import { resolveImages } from '../../../manager/api/service/resolve-images.ts'
import { make } from '../../../proto/codec.ts'
import { v1 } from '../../../proto/index.ts'
import { silentLog } from '../../../runtime/log.ts'
import { seededRandom } from '../../../runtime/random.ts'
import { aSpec, bench } from './fixture.ts'

t.test("another stack's registry credentials are not used", async t => {
  const { store, clock } = await bench()
  const container = { image: 'nginx:0', pull: { registryAuth: 'hunter2' } }
  const spec = aSpec('bank_web', { task: { container } })
  await store.update(tx => {
    const description = { engine: { storageDriver: 'overlay2' } }
    tx.create('node', make(v1.Node, { id: 'w1', description }))
    tx.create('service', { ...make(v1.Service, { id: 's1', owner: 'bank' }), spec })
  })
  const requestsOf = async (stack: string): Promise<string> => {
    const sent: unknown[] = []
    const deps: ControlDeps = {
      store,
      clock,
      random: seededRandom(1),
      log: silentLog,
      nodeId: () => 'm1',
      permits: (_permission, owner) => owner === stack,
      openStream(_nodeId, request) {
        sent.push(request)
        throw new Error('not connected')
      },
    }
    await resolveImages(deps, [aSpec('bank_web')], 'registry')
    return JSON.stringify(sent)
  }
  t.match(await requestsOf('bank'), /hunter2/)
  t.notMatch(await requestsOf('shop'), /hunter2/)
})
