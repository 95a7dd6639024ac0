// Goal: a scheduled job's mistyped image is reported before its first run.
// Method: resolve specs in a cluster that cannot find any image.
import t from 'tap'
import { resolveImages } from '../../../manager/api/service/resolve-images.ts'
import { make } from '../../../proto/codec.ts'
import { v1 } from '../../../proto/index.ts'
import { silentLog } from '../../../runtime/log.ts'
import { seededRandom } from '../../../runtime/random.ts'
import { aSpec, bench } from './fixture.ts'

t.test('only a service that starts no task now gets a warning', async t => {
  const { store, clock } = await bench()
  const description = { engine: { storageDriver: 'overlay2' } }
  await store.update(tx => tx.create('node', make(v1.Node, { id: 'w1', description })))
  const openStream = (): never => {
    throw new Error('not connected')
  }
  const { warnings } = await resolveImages(
    { store, clock, random: seededRandom(1), log: silentLog, nodeId: () => 'm1', openStream },
    [aSpec('web'), aSpec('report', { replicatedJob: {}, schedule: { cron: '@daily' } })],
    'registry',
  )
  t.same([...warnings.keys()], ['report'])
  t.match(warnings.get('report'), /could not find image .*scheduled runs/)
})
