// Goal: the response to a network query, or its error, is sent on a stream whose first frame
// identifies the request.
// Method: run the stream server with simulated networks and in-memory streams.
import t from 'tap'
import { Registry } from 'prom-client'
import { StreamServer } from '../../agent/streams.ts'
import { make } from '../../proto/codec.ts'
import { v1, type NetworkAnswer, type StreamFrame, type StreamRequest } from '../../proto/index.ts'
import { SimClock } from '../../runtime/clock.ts'
import { duplexPair } from '../../runtime/duplex.ts'
import { StatusError, codeFromGrpc } from '../../runtime/errors.ts'
import { silentLog } from '../../runtime/log.ts'
import { FakeExecutor } from '../support/fake-executor.ts'
import { FakeNetworks, settle } from './builders.ts'

async function ask(
  answer: () => Promise<NetworkAnswer>,
  request: StreamRequest,
): Promise<readonly StreamFrame[]> {
  const clock = new SimClock()
  const networks = new FakeNetworks()
  networks.answer = answer as FakeNetworks['answer']
  const [manager, agent] = duplexPair<StreamFrame, StreamFrame>()
  const frames: StreamFrame[] = []
  manager.onMessage(frame => void frames.push(frame))
  const server = new StreamServer({
    registry: new Registry(),
    clock,
    log: silentLog,
    executor: new FakeExecutor(clock),
    networks,
    openStream: () => agent,
    task: () => undefined,
    allTasks: () => [],
  })
  server.serve(request, '10.0.0.1:2377')
  await settle()
  return frames
}

const check = { kind: 'check', check: make(v1.NetworkCheck, {}) } as const
const request: StreamRequest = { id: 'r1', kind: 'network', network: check }

t.test('sends the response after a frame that identifies the stream', async t => {
  const report = make(v1.NetworkReport, { problems: ['one'] })
  const frames = await ask(async () => ({ kind: 'report', report }), request)
  t.match(frames, [
    { streamId: 'r1', end: false, network: null },
    { streamId: 'r1', end: true, error: '', network: { report: { problems: ['one'] } } },
  ])
})

t.test('an error is sent with its code', async t => {
  const frames = await ask(() => Promise.reject(new StatusError('NotFound', 'no ping')), request)
  t.match(frames.at(-1), { end: true, error: 'no ping' })
  t.equal(codeFromGrpc(frames.at(-1)?.errorCode ?? 0), 'NotFound')
})

t.test('rejects an unknown request type', async t => {
  const unknown = { ...request, kind: undefined } as unknown as StreamRequest
  const frames = await ask(() => Promise.reject(new Error('not asked')), unknown)
  t.match(frames, [
    { streamId: 'r1', end: true, error: /does not support this type of stream request/ },
  ])
})
