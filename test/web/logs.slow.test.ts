// Goal: the logs page distinguishes loading from no match, and reports that it has dropped lines.
// Method: drive Chromium against the console's log relay, with the test in the role of the leader.
import { EventEmitter, once } from 'node:events'
import t from 'tap'
import type { UserCalls } from '../../daemon/api/https/site.ts'
import { make } from '../../proto/codec.ts'
import { v1 } from '../../proto/index.ts'
import type { ResponseStream } from '../../proto/service.ts'
import { browserFor, watchedPage } from './browser.ts'
import { ConsoleUser } from './console-user.ts'
import { Harbour } from './harbour.ts'
import { servedHost } from './served.ts'

const harbour = await Harbour.bare()
await harbour.deploy('name: shop\nservices: { web: { image: web:1 } }')
const leader = new EventEmitter<{ subscribed: [ResponseStream<unknown>] }>()
const others = { ...harbour.calls }
const stream: UserCalls['stream'] = (service, method, request, outlet, caller) => {
  if (service === 'Logs') leader.emit('subscribed', outlet)
  else others.stream(service, method, request, outlet, caller)
}
Object.assign(harbour.calls, { stream })
const host = await servedHost(t, harbour)
const { page, faults } = await watchedPage(await browserFor(t), [host])
const user = new ConsoleUser(page)
const statuses = (): Promise<string[]> => page.locator('main [role=status]').allTextContents()

async function subscribedBy(step: () => Promise<unknown>): Promise<ResponseStream<unknown>> {
  const [[outlet]] = await Promise.all([once(leader, 'subscribed'), step()])
  return outlet as ResponseStream<unknown>
}

function lines(from: number, length: number): unknown {
  const entries = Array.from({ length }, (_, at) => ({
    taskName: 'shop_web.1',
    timeMs: Date.now(),
    data: Buffer.from(`line ${from + at}`),
  }))
  return make(v1.LogsMessage, { entries, filtered: true })
}

t.test('dropped lines are reported', async t => {
  const outlet = await subscribedBy(() => page.goto(`http://${host}/#/logs/shop_web`))
  outlet.send(lines(1, 5_000))
  await user.sees('line 5000')
  t.same(await statuses(), [])
  outlet.send(lines(5_001, 1))
  await user.sees('Only the latest 5,000 lines are shown')
})

t.test('a search is loading until the leader has found a line or none', async t => {
  const outlet = await subscribedBy(() => user.fill({ 'Filter log lines': 'line' }))
  t.same(await statuses(), ['Loading the logs…'])
  outlet.send(make(v1.LogsMessage, { emptyHistory: true }))
  await user.sees('No lines match the filter')
  outlet.send(lines(1, 1))
  await user.sees('line 1')
  t.same(await statuses(), [])
  t.same(faults, [])
})
