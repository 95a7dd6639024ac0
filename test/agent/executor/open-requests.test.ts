// Goal: a draining task waits for requests, but not for idle connections or those of others.
// Method: poll with two successive outputs of `ss`, and check whether the wait continues.
import { setImmediate as settle } from 'node:timers/promises'
import t from 'tap'
import { OpenRequests } from '../../../agent/executor/open-requests.ts'
import { MemoryLog } from '../../../runtime/log.ts'

const LISTENER = `LISTEN 0      511    *:80    *:* users:(("web",pid=7,fd=3))
\t cubic cwnd:10
LISTEN 0      511    *:22    *:* users:(("sshd",pid=8,fd=3))
`
const TABLE = ' 0: 0200000A:0050 0300000A:9000 01 0\n'

function socket(received: number, sent: number, times: string, local = '0 10.0.0.2:80'): string {
  const out = sent > 0 ? ` data_segs_out:${sent}` : ''
  return `ESTAB  0  ${local} 10.0.0.3:36864\n\t cubic segs_in:9${out} data_segs_in:${received} ${times}\n`
}

async function waits(
  outputs: readonly string[],
  code = 0,
  table = TABLE,
  onHost?: string,
): Promise<boolean> {
  let stdout = ''
  const requests = new OpenRequests({
    log: new MemoryLog(),
    kernelFiles: {
      read: path => (path === '/proc/7/cgroup' ? '0::/docker/c1' : table),
      link: () => undefined,
    },
    commands: { run: async () => ({ code, stdout, stderr: '' }) },
  })
  for (const output of outputs) {
    stdout = LISTENER + output
    requests.poll(5, onHost)
    await settle()
  }
  return requests.poll(5, onHost)
}

const TIED = 'lastsnd:16000 lastrcv:16000'
const OLD = 'lastsnd:31000 lastrcv:31000'
const CASES: readonly (readonly [name: string, waits: boolean, ...outputs: string[]])[] = [
  ['a first request', true, socket(1, 0, TIED)],
  ['a request on a reused connection', true, socket(2, 9, 'lastsnd:17000 lastrcv:16000')],
  ['a request before a TLS ticket', true, socket(2, 2, 'lastsnd:7000 lastrcv:7004')],
  ['a download', true, socket(1, 5, 'lastrcv:16000'), socket(1, 9, 'lastrcv:16200')],
  ['a stalled download', true, socket(1, 5, OLD, '900 10.0.0.2:80')],
  ['an upload', true, socket(5, 1, 'lastsnd:16000'), socket(9, 1, 'lastsnd:16200')],
  ['a closed connection', false, socket(1, 0, TIED), ''],
  ['an idle connection', false, socket(1, 1, OLD)],
  ['a slow request after a TLS handshake', true, socket(3, 3, TIED)],
  ['an old message without a response', false, socket(2, 1, 'lastsnd:50000 lastrcv:40000')],
  [
    'multiplexed requests, or window updates',
    true,
    socket(5, 4, 'lastsnd:4'),
    socket(9, 8, 'lastsnd:4'),
  ],
  ['an outgoing connection', false, socket(1, 0, TIED, '0 10.0.0.2:40000')],
  ['a health check', false, socket(1, 0, TIED, '0 [::ffff:127.0.0.1]:80')],
]
for (const [name, expected, ...outputs] of CASES) t.equal(await waits(outputs), expected, name)
t.ok(await waits([''], 127), 'every client counts if ss fails')
t.notOk(await waits([], 0, ''), 'a task without clients does not wait for a reading')

for (const [local, expected] of [
  ['10.0.0.2:80', true],
  ['127.0.0.1:80', true],
  ['10.0.0.2:22', false],
] as const)
  t.equal(
    await waits([socket(1, 0, TIED, `0 ${local}`)], 0, TABLE, 'c1'),
    expected,
    `a client of ${local} on the host's network`,
  )
