// Goal: an error's reason and field errors are preserved across processes, and they can be used to
// locate the problem in a Compose file regardless of the message text.
// Method: convert errors to trailers and frames and back, as servers, proxies and clients do.
import t from 'tap'
import { grpcStatus } from '../../daemon/api/rpc/status.ts'
import { fromServiceError } from '../../proto/call.ts'
import { errorFrame, factsOf, frameError } from '../../proto/status.ts'
import { StatusError, objectError } from '../../runtime/errors.ts'
import { ErrorCollector } from '../../runtime/error-collector.ts'
import { withSourcePositions } from '../../services/compose/request/error-positions.ts'

const overGrpc = (error: StatusError): StatusError =>
  fromServiceError(Object.assign(new Error('failed'), grpcStatus(error)))
const PLACES = new Map([['service web', 'compose.yaml:2:3']])
const placed = (error: StatusError): string => (withSourcePositions(error, PLACES) as Error).message

t.test('error details survive a forwarded call', async t => {
  const faults = [{ object: 'service web', field: 'task.container.user', problem: 'ü → x' }]
  const facts = { reason: 'busy', leader: 'h1:2377', faults } as const
  const received = overGrpc(
    overGrpc(new StatusError('Aborted', 'any words', facts).withMessage('y')),
  )
  t.hasStrict(received, { code: 'Aborted', ...facts })
  t.equal(placed(received), 'compose.yaml:2:3: user: ü → x')
})

t.test("a timeout is reported without grpc-js's diagnostics", async t => {
  const details = 'Deadline exceeded after 3.001s,name resolution: 0.004s,Waiting for LB pick'
  const error = fromServiceError(Object.assign(new Error('failed'), { code: 4, details }))
  t.match(error, { code: 'DeadlineExceeded', message: /^no response within 3 s$/ })
})

t.test('the reason survives an agent stream', async t => {
  const sent = new StatusError('Unavailable', 'x', { reason: 'holder-unreachable' })
  t.hasStrict(frameError(errorFrame(sent)), { code: sent.code, reason: sent.reason })
  t.equal(frameError({ ...errorFrame(sent), errorReason: 'of-a-later-release' }).reason, undefined)
})

t.test('malformed and oversized field errors are omitted', async t => {
  for (const json of ['', '{', '{}', '[null]', '[{"object":1}]'])
    t.equal(factsOf(() => Buffer.from(json).toString('base64')).faults, undefined, json)
  t.equal(overGrpc(objectError('NotFound', 'service web', 'x'.repeat(9_000))).faults, undefined)
})

t.test('aggregated errors keep their field errors', async t => {
  const refusals = new ErrorCollector()
  const ofWeb = objectError('NotFound', 'service web', 'a')
  for (const error of [ofWeb, new StatusError('NotFound', 'b'), ofWeb])
    refusals.run(() => {
      throw error
    })
  const thrown = t.throws(() => refusals.throwAny()) as StatusError
  t.equal(placed(thrown), 'compose.yaml:2:3: a\nb')
})

t.test('errors without field violations are located by parsing their message', async t => {
  const error = new StatusError('InvalidArgument', 'service web: task.container.user: a\nb')
  t.equal(placed(error), 'compose.yaml:2:3: user: a\nb')
})
