// Goal: a volume that never held data does not prevent a service from running on the node that has
// the service's other data.
// Method: use an in-memory store, and simulate the nodes with duplex streams that return scripted
// engine responses.
import t from 'tap'
import { createMemoryStore } from '../../../manager/state/store/memory-proposer.ts'
import { releaseEmptyVolumes, splitVolumes } from '../../../manager/api/volume/release.ts'
import { type InitOf, make } from '../../../proto/codec.ts'
import { type StreamFrame, type StreamRequest, TaskState, v1 } from '../../../proto/index.ts'
import { SimClock } from '../../../runtime/clock.ts'
import { duplexPair } from '../../../runtime/duplex.ts'
import { silentLog } from '../../../runtime/log.ts'
import { seededRandom } from '../../../runtime/random.ts'
import { mounting, volumeOn } from '../scheduler/data-world.ts'
import { aNode, aTask } from '../world.ts'

/** @param content state of volume v2 on its node; `failing` makes the engine return an error */
async function release(
  content: 'absent' | 'empty' | 'directory' | 'failing',
  status: InitOf<typeof v1.TaskStatus> | undefined,
): Promise<string> {
  const deps = { clock: new SimClock(1), random: seededRandom(1) }
  const store = createMemoryStore({ ...deps, log: silentLog })
  const [db, app] = [mounting('db', ['v1']), mounting('app', ['v2'])]
  await store.update(tx => {
    for (const id of ['n1', 'n2']) tx.create('node', aNode(id))
    for (const service of [db, app, mounting('backup', ['v1', 'v2'])]) tx.create('service', service)
    tx.create('volume', volumeOn('v1', 'n1'))
    tx.create('volume', volumeOn('v2', 'n2'))
    tx.create('task', aTask(db))
    if (status) tx.create('task', aTask(app, { id: 'app', nodeId: 'n2', status }))
  })
  const openStream = async (_: string, request: StreamRequest) => {
    const [manager, node] = duplexPair<StreamFrame, StreamFrame>()
    const isList = request.kind === 'engine' && request.engine.path.startsWith('/volumes')
    const Volumes = content === 'absent' ? null : [{ Name: 'v2', Mountpoint: '/v2' }]
    const data = Buffer.from(JSON.stringify(isList ? { Volumes } : { '/v2': { state: content } }))
    const httpStatus = content === 'failing' ? 500 : 200
    node.send(make(v1.StreamFrame, { streamId: request.id, httpStatus, data, end: true }))
    return manager
  }
  await releaseEmptyVolumes(
    { ...deps, store, openStream },
    store.view(tx => splitVolumes(tx, ['service-backup'])),
  )
  return store.view(tx => {
    const homes = tx.list('volume').flatMap(({ copies }) => copies.map(({ nodeId }) => nodeId))
    const isStopped = tx.get('task', 'app')?.desiredState === TaskState.SHUTDOWN
    return `${homes.join()}${isStopped ? ' stopped' : ''}`
  })
}

t.test('an empty volume with no running task is released from its node', async t => {
  t.equal(await release('absent', { state: TaskState.REJECTED }), 'n1')
  t.equal(await release('absent', { state: TaskState.PREPARING }), 'n1 stopped')
  t.equal(await release('empty', undefined), 'n1')
})

t.test('a volume that has or may have data stays bound to its node', async t => {
  t.equal(await release('directory', { state: TaskState.REJECTED }), 'n1,n2')
  t.equal(await release('failing', { state: TaskState.REJECTED }), 'n1,n2')
  t.equal(await release('empty', { state: TaskState.RUNNING }), 'n1,n2')
  t.equal(await release('absent', { state: TaskState.FAILED, runningAtMs: 1 }), 'n1,n2')
  t.equal(await release('absent', undefined), 'n1,n2', "the volume's disk may not be mounted")
})
