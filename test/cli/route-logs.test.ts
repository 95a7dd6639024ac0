// Goal: `route logs` prints requests as text or JSON, and resumes a broken stream.
// Method: run the command against a fake daemon.
import t from 'tap'
import { started } from './started.ts'

const ENTRY = {
  timeMs: Date.UTC(2026, 0, 2, 15, 4, 5, 678),
  client: '203.0.113.7',
  method: 'GET',
  host: 'shop.test',
  path: '/cart',
  status: 502,
  bytes: 512,
  durationMs: 14,
  taskName: 'web.2',
}

t.test('prints requests on stdout, and what is missing on stderr', async t => {
  const { daemon, skein } = await started(t)
  const messages = [
    { notice: 'only errors' },
    { entries: [ENTRY, { ...ENTRY, path: '/\u001b[2J', taskName: '' }], warning: 'n2 is down' },
  ]
  daemon.accessLog = () => ({ messages })
  const { code, stdout, stderr } = await skein('route', 'logs', 'shop.test')
  t.equal(code, 0)
  t.match(stdout, /^2026-01-02T15:04:05.678Z 203.0.113.7 GET \/cart 502 512B 14ms web.2\n.* -\n$/)
  t.notMatch(stdout, '\u001b')
  t.equal(stderr, 'Note: only errors\nWarning: n2 is down\n')
  t.match(await skein('route', 'logs', '--strict'), { code: 8, stdout: /GET shop.test\/cart/ })
  const [json = ''] = (await skein('route', 'logs', '--format', 'json')).stdout.split('\n')
  t.has(JSON.parse(json), { Path: '/cart', Status: 502, DurationMs: 14, Task: 'web.2' })
  t.match(await skein('route', 'logs', '--status', '5xx,bad'), { code: 125, stderr: /"bad"/ })
  daemon.accessLog = ({ slow }) => ({ messages: slow ? messages : [] })
  t.match(await skein('route', 'logs', '--slow'), { code: 0, stdout: /GET shop.test\/cart/ })
})

t.test('resumes after the last message when the leader changes', async t => {
  const { daemon, skein } = await started(t)
  const resume = { follow: true, positions: { n1: 7 } }
  daemon.accessLog = ({ positions }) =>
    positions['n1'] === 7
      ? { messages: [{ entries: [{ ...ENTRY, path: '/second' }] }] }
      : { messages: [{ entries: [ENTRY], resume }], isBroken: true }
  const { stdout } = await skein('route', 'logs', '--follow')
  t.same(stdout.match(/\/\w+/g), ['/cart', '/second'])
})
