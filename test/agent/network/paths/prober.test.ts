// Goal: the prober reads the kernel's traffic records cheaply, and reports a probe as lost only if
// enough packets were sent.
// Method: give it the output of nft and ping.
import t from 'tap'
import { KernelProber } from '../../../../agent/network/paths/prober.ts'
import { SimClock } from '../../../../runtime/clock.ts'

const set = (name: string, elements: string): string =>
  `\tset ${name} {\n\t\ttimeout 2s\n\t\telements = { ${elements} }\n\t}\n`
const LISTING = [
  set('sent', '192.0.2.2 expires 2s, 192.0.2.3 expires 1s900ms,\n\t\t\t192.0.2.4 expires 800ms'),
  set('heard', '192.0.2.2 expires 1s960ms, 192.0.2.3 timeout 2s expires 980ms'),
  set('retried', '10.1.0.2 expires 1s'),
].join('\n')

function setUp() {
  const host = { clock: new SimClock(), ran: [] as string[], packets: 0, code: 0, stdout: LISTING }
  const prober = new KernelProber({
    clock: host.clock,
    files: { read: () => `  eth0: ${host.ran.length}\novx1001: ${host.packets}\n` },
    commands: {
      run: async (_, input = '') => {
        host.ran.push(input.split(' ')[0] ?? '')
        return { code: host.code, stdout: host.stdout, stderr: 'no such table' }
      },
    },
  })
  return { host, prober }
}

t.test('reads the traffic only if an overlay device has seen packets', async t => {
  const { host, prober } = setUp()
  t.strictSame(await prober.traffic(), {
    sent: new Set(['192.0.2.2', '192.0.2.3', '192.0.2.4']),
    unanswered: new Set(['192.0.2.3', '192.0.2.4']),
    retried: new Set(['10.1.0.2']),
  })
  t.equal((await prober.traffic()).sent.size, 0)
  t.strictSame(host.ran.splice(0), ['add', 'list'])

  Object.assign(host, { packets: 1, code: 1 })
  await t.rejects(prober.traffic(), /no such table/)
  Object.assign(host, { packets: 2, code: 0 })
  host.clock.advance(10_000)
  await prober.traffic()
  t.strictSame(host.ran, ['list', 'add', 'list'], 'a deleted table is loaded again')
})

t.test('interprets the output of ping', async t => {
  const { host, prober } = setUp()
  for (const [stdout, outcome] of [
    ['3 packets transmitted, 1 received, 66% packet loss', 'answered'],
    ['5 packets transmitted, 0 received, 100% packet loss', 'lost'],
    ['1 packets transmitted, 0 received, +1 errors, 100% packet loss', 'lost'],
    ['2 packets transmitted, 0 received, 100% packet loss', 'unknown'],
    ['', 'unknown'],
  ] as const) {
    host.stdout = stdout
    t.equal(await prober.probe({ source: '10.1.0.254', address: '10.1.0.253' }, 1), outcome, stdout)
  }
})
