// Goal: status reports a container that cannot see an edit of its bind-mounted file.
// Method: run the leader's loops in virtual time. Each node reports digests of a real directory.
import { writeFileSync } from 'node:fs'
import t, { type Test } from 'tap'
import { hostPathsResponse } from '../../../../daemon/engine/paths.ts'
import { createContainer } from '../../../../manager/api/container/container.ts'
import { make } from '../../../../proto/codec.ts'
import { type StreamFrame, v1 } from '../../../../proto/index.ts'
import { duplexPair } from '../../../../runtime/duplex.ts'
import { systemHostPaths } from '../../../../runtime/host-paths.ts'
import { pathsRequest } from '../../../../services/data/paths-request.ts'
import { problemsIn } from '../../../services/status/support.ts'
import { aTaskSpec, aWorld, SECOND } from '../../world.ts'

const PATH = '/app.conf'
const REQUEST = pathsRequest([PATH], { withDigest: true })
const binding = (source: string) => JSON.stringify({ HostConfig: { Binds: [`${source}:/f:ro`] } })

/** Creates a container from n1 that runs on n2, where it mounts `source`. */
async function aCopy(t: Test, source: string) {
  const [w, root] = [await aWorld(t, ['n1', 'n2']), t.testdir()]
  const responses = new Map<string, string>()
  for (const [nodeId, agent] of w.agents)
    agent.onStream = request => {
      if (request.kind !== 'engine') return
      const [ours, theirs] = duplexPair<StreamFrame, StreamFrame>()
      const streamId = request.id
      w.dispatcher.attachStream({ nodeId }, make(v1.StreamFrame, { streamId }), theirs)
      const data = Buffer.from(responses.get(`${nodeId} ${request.engine.path}`) ?? '{}')
      ours.send(make(v1.StreamFrame, { streamId, httpStatus: 200, data, end: true }))
    }
  responses.set('n2 /containers/c1/json', binding(source))
  const spec = make(v1.StandaloneContainerSpec, {
    annotations: { name: 'proxy' },
    task: aTaskSpec({ placement: { constraints: ['node.id==n2'] } }),
    engineConfig: Buffer.from(binding(PATH)),
    files: [{ path: PATH, data: Buffer.from('one'), mode: 0o644 }],
    clientNodeId: 'n1',
  })
  const { container } = await createContainer({ ...w.deps, nodeId: () => 'n1' }, { spec })
  await w.run(2 * SECOND)
  await w.store.update(tx => {
    const task = tx.resolve('task', container.taskId)
    const running = { containerId: 'c1', state: 'running' }
    tx.update('task', {
      ...task,
      status: make(v1.TaskStatus, { ...task.status, container: running }),
    })
  })
  return async (nodeId: string, content: string): Promise<boolean> => {
    writeFileSync(root + PATH, content)
    responses.set(`${nodeId} ${REQUEST}`, await hostPathsResponse(REQUEST, systemHostPaths(root)))
    await w.run(16 * SECOND)
    return (await problemsIn(w)).some(({ code }) => code === 'file-outdated')
  }
}

t.test('a copy is reported for as long as the original differs', async t => {
  const isReportedAfter = await aCopy(t, '/copy')
  t.ok(await isReportedAfter('n1', 'two'))
  t.ok(await isReportedAfter('n2', 'two'), 'the container does not mount that file')
  t.notOk(await isReportedAfter('n1', 'one'))
})

t.test("a node's own file is reported until it has the same edit", async t => {
  const isReportedAfter = await aCopy(t, PATH)
  t.notOk(await isReportedAfter('n2', 'one'))
  t.ok(await isReportedAfter('n1', 'two'))
  t.notOk(await isReportedAfter('n2', 'two'))
})
