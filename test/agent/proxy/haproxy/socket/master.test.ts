// Goal: the replaced workers can be listed while HAProxy's master restarts after a reload.
// Method: a socket that refuses connections for some time, and virtual time.
import { Readable, Writable } from 'node:stream'
import t from 'tap'
import { listOldWorkers } from '../../../../../agent/proxy/haproxy/socket/master.ts'
import { SimClock } from '../../../../../runtime/clock.ts'
import { joinStreams } from '../../../../../runtime/join-streams.ts'

async function listAfter(refusedMs: number): Promise<unknown> {
  const clock = new SimClock()
  const startMs = clock.monotonic()
  async function* response() {
    if (clock.monotonic() - startMs < refusedMs)
      throw Object.assign(new Error('refused'), { code: 'ECONNREFUSED' })
    yield '# old workers\n42 worker 1\n'
  }
  const writable = () => new Writable({ write: (_chunk, _encoding, done) => done() })
  const connect = () => joinStreams(Readable.from(response()), writable())
  let result: unknown
  void listOldWorkers({ clock, sockets: { connect } as never }, '/proxy').then(
    pids => (result = pids),
    ({ code }) => (result = code),
  )
  for (let turn = 0; turn < 1_000; turn++) {
    await new Promise(resolve => setImmediate(resolve))
    clock.advance(10)
  }
  return result
}

t.test('waits briefly for a master that refuses connections', async t => {
  t.same([await listAfter(300), await listAfter(Infinity)], [['42'], 'NotFound'])
})
