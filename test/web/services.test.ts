// Goal: the service pages link to addresses that serve a port, mask environment values, describe
// the policy in effect, and show a failure only while it matters.
// Method: call the pure functions behind the pages. Changes come from the real diff.
import t from 'tap'
import { type InitOf, make } from '../../proto/codec.ts'
import type { ConsoleServiceRow, ConsoleTaskRow } from '../../proto/console.ts'
import { PortProtocol, PublishMode, TaskState, UpdateState, v1 } from '../../proto/index.ts'
import { MASK, maskEntry } from '../../services/format/masking.ts'
import { policyText } from '../../web/model/policy.ts'
import { type PortHosts, portLabel, portUrl } from '../../web/model/ports.ts'
import { currentFailure } from '../../web/model/trouble.ts'
import { withStage } from '../../manager/upgrade/rollouts.ts'

const port = (init: InitOf<typeof v1.Port>) =>
  make(v1.Port, { published: 8_080, target: 80, ...init })
const HOSTS = { console: 'ops.example', nodes: ['10.0.0.1', '10.0.1.2'], running: ['10.0.1.2'] }
const url = (init: InitOf<typeof v1.Port>, hosts: Partial<PortHosts> = {}): string =>
  portUrl(port(init), { ...HOSTS, ...hosts })

t.test('a port links to a host that serves it', async t => {
  const mode = PublishMode.HOST
  t.equal(url({}), 'http://ops.example:8080/')
  t.equal(url({}, { console: '[fd00::1]' }), 'http://[fd00::1]:8080/')
  t.equal(url({}, { console: 'localhost' }), 'http://10.0.0.1:8080/', 'not through an SSH tunnel')
  t.equal(url({ mode }), 'http://10.0.1.2:8080/')
  t.equal(url({ mode: PublishMode.LOCAL }, { running: ['fd00::2'] }), 'http://[fd00::2]:8080/')
  t.equal(url({ mode }, { nodes: ['10.0.1.2'] }), 'http://ops.example:8080/', 'a single node')
  t.equal(url({ hostIp: '192.0.2.7' }), 'http://192.0.2.7:8080/')
  t.equal(url({ hostIp: '10.0.1.0/24' }), 'http://10.0.1.2:8080/')
  t.equal(url({ target: 443 }), 'https://ops.example:8080/')
  t.equal(portLabel(port({ hostIp: 'fd00::2' })), '[fd00::2]:8080 → 80')
})

t.test('a port that the browser cannot open has no link', async t => {
  t.equal(url({ protocol: PortProtocol.UDP }), '')
  t.equal(url({ published: 0 }), '')
  t.equal(url({ target: 5_432 }), '')
  t.equal(url({ hostIp: '127.0.0.1' }), '')
  t.equal(url({ hostIp: '172.16.0.0/16' }), '')
  t.equal(url({ mode: PublishMode.HOST }, { running: [] }), '')
})

t.test('a variable is masked, unless the manager has hidden it', async t => {
  t.equal(maskEntry('KEY=a=b\nc'), `KEY=${MASK}`)
  t.equal(maskEntry('KEY=(hidden)'), 'KEY=(hidden)')
})

t.test('a rollback is described by the rollback policy', async t => {
  const spec = { update: { parallelism: 1 }, rollback: { parallelism: 3 } }
  const text = (state: UpdateState) =>
    policyText(withStage(make(v1.Service, { spec, updateStatus: { state } })))
  t.match(text(UpdateState.UPDATING), /^1 task at a time.*the update pauses/)
  t.match(text(UpdateState.ROLLBACK_STARTED), /^3 tasks at a time.*the rollback pauses/)
  t.match(text(UpdateState.ROLLBACK_PAUSED), /^3 tasks at a time/)
})

t.test('a failure is shown until the service is changed or has recovered', async t => {
  const failed = { state: TaskState.FAILED, sinceMs: 0, fingerprint: 'a' } as ConsoleTaskRow
  const shown = (fingerprint: string, running: number, nowMs: number) => {
    const service = { fingerprint } as ConsoleServiceRow
    const view = { service, look: 'running', mode: 'replicated', running, wanted: 1 } as const
    return currentFailure(view, [failed], nowMs) === failed
  }
  t.ok(shown('a', 1, 1_000), 'between two crashes')
  t.ok(shown('a', 0, 3_600_000), 'never restarted')
  t.notOk(shown('a', 1, 3_600_000), 'recovered')
  t.notOk(shown('b', 1, 1_000), 'changed')
})

t.test('a crash of an earlier revision does not explain a failed update', async t => {
  const row = (order: number, fingerprint: string, state: TaskState) =>
    ({ order, fingerprint, state, sinceMs: order }) as ConsoleTaskRow
  const failed = row(1, 'a', TaskState.FAILED)
  const service = { fingerprint: 'b' } as ConsoleServiceRow
  const view = { service, look: 'failed', mode: 'replicated', running: 1, wanted: 1 } as const
  const shown = (later: ConsoleTaskRow) => currentFailure(view, [failed, later], 0)
  t.notOk(shown(row(2, 'a', TaskState.RUNNING)), 'it has recovered')
  t.notOk(shown(row(2, 'b', TaskState.REJECTED)), 'the new image is missing')
  t.ok(shown(row(2, 'b', TaskState.RUNNING)), 'it caused a rollback')
})
