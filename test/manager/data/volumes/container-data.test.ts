// Goal: a move does not take the files in its anonymous volumes away from a standalone container.
// Method: run the leader's loops in virtual time, with a container that has reported such a volume.
import t from 'tap'
import { ABSENT } from '../../../../agent/executor/types.ts'
import { volumeReport } from '../../../../agent/task/volume-report.ts'
import { createContainer } from '../../../../manager/api/container/container.ts'
import { moveVolume } from '../../../../manager/api/volume/move.ts'
import { make } from '../../../../proto/codec.ts'
import { v1 } from '../../../../proto/index.ts'
import { aTaskSpec, aWorld, SECOND } from '../../world.ts'
import { DataWorld } from './data-world.ts'

t.test('a container moves only while its anonymous volumes are empty', async t => {
  const w = await aWorld(t, ['n1', 'n2'])
  const disks = new DataWorld(w)
  const deps = { ...w.deps, nodeId: () => 'n1' }
  const body = { Image: 'db:1', HostConfig: { Binds: ['db-data:/data'] } }
  const engineConfig = new TextEncoder().encode(JSON.stringify(body))
  const spec = make(v1.StandaloneContainerSpec, {
    annotations: { name: 'box' },
    task: aTaskSpec({}),
    engineConfig,
  })
  const { container } = await createContainer(deps, { spec })
  await w.run(2 * SECOND)
  const home = await w.store.update(tx => {
    const task = tx.resolve('task', container.taskId)
    const anonymousVolumes = volumeReport(task, {
      ...ABSENT,
      anonymousVolumes: { '/files': 'abc' },
    })
    tx.update('task', { ...task, status: task.status && { ...task.status, anonymousVolumes } })
    return task.nodeId
  })
  const move = async () => {
    await moveVolume(deps, make(v1.MoveVolumeRequest, { id: 'db-data' }))
    await w.run(10 * SECOND)
    return w.store.view(tx => tx.resolve('volume', 'db-data').lastMove?.error)
  }
  disks.data.set(`abc on ${home}`, 1)
  t.match(await move(), 'container box at /files has files')
  t.equal(
    w.store.view(tx => tx.get('container', container.id)?.taskId),
    container.taskId,
  )
  disks.data.delete(`abc on ${home}`)
  t.equal(await move(), '')
})
