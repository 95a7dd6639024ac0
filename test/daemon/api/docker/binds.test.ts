// Goal: `docker run -v FILE` uses the client's file, even if every node has a file at that path.
// Method: resolve bind mounts with nodes that all report the file.
import { Readable } from 'node:stream'
import t from 'tap'
import { bindsFor } from '../../../../daemon/api/docker/containers/binds.ts'
import { make } from '../../../../proto/codec.ts'
import { NodeState, v1 } from '../../../../proto/index.ts'
import { SimClock } from '../../../../runtime/clock.ts'
import { readRun } from '../../../../services/docker/containers/read-run.ts'

t.test('a file that every node has is carried, unless it is a system file', async t => {
  const nodes = ['n1', 'n2'].map(id =>
    make(v1.Node, { id, status: { state: NodeState.NODE_READY } }),
  )
  const found = Buffer.from(JSON.stringify({ '/srv/app.conf': 'file', '/etc/localtime': 'file' }))
  const backend = {
    clock: new SimClock(),
    control: { listNodes: async () => ({ nodes }) },
    engines: { call: async () => ({ status: 200, output: Readable.from([found]) }) },
    hostFiles: { read: async () => ({ data: Buffer.from('new'), mode: 0o644 }) },
  }
  const call = { version: '1.47', signal: new AbortController().signal }
  const run = readRun({
    Image: 'app',
    HostConfig: { Binds: ['/srv/app.conf:/a', '/etc/localtime:/b'] },
  })
  const { files, needs } = await bindsFor(backend as never, call as never, run, nodes)
  t.same([files.map(({ path }) => path), needs], [['/srv/app.conf'], []])
})
