// Goal: a message names the cluster, the object, the cause and the next command, and fits every
// service's limit whatever it contains.
// Method: examples, and a property over arbitrary text.
import * as fc from 'fast-check'
import t from 'tap'
import { messageText, renderMessage } from '../../../services/alerts/message.ts'
import { aNotification, anItem } from './notifications.ts'

t.test('the most urgent item comes first, and a resolved one has no command', async t => {
  const message = renderMessage(
    aNotification([
      anItem({ state: 'resolved', kind: 'service', name: 'web', message: 'keeps crashing' }),
      anItem({ affected: ['a', 'b', 'c', 'd', 'e', 'f', 'g'] }),
    ]),
  )
  t.equal(message.title, '[prod] CRITICAL: node h2 (node-down) and 1 more')
  t.equal(
    messageText(message),
    `Skein cluster prod

CRITICAL: node h2 is down
Affected: a, b, c, d, e and 2 more
Next: skein node ls

RESOLVED: service web, after 5 minutes
The alert was: service web keeps crashing

https://10.0.0.1:2443`,
  )
})

t.test('a long batch ends with the number of omitted items', async t => {
  const { body } = renderMessage(aNotification(Array.from({ length: 100 }, () => anItem())))
  const omitted = Number(/… and (\d+) more; see: skein alert ls$/.exec(body)?.[1])
  t.equal(body.split('CRITICAL').length - 1 + omitted, 100)
})

t.test('text cannot add a line or a link, and URLs lose their credentials', async t => {
  const item = anItem({ name: 'a\r\nBcc: b', message: 'failed: https://u:hunter2@x.test/r' })
  const { title, body } = renderMessage(aNotification([item]))
  t.equal(title, '[prod] CRITICAL: node a__Bcc_ b (node-down)')
  t.match(body, 'CRITICAL: node a\\r\\nBcc: b failed: https[:]//x.test/r\n')
})

t.test('any message has an item, whole characters and less than 1,900 bytes', async t => {
  const text = fc
    .tuple(fc.constantFrom('a', '&', '😀', 'é', '\n'), fc.nat(600))
    .map(([unit, count]) => unit.repeat(count))
  const item = fc.record({ name: text, message: text, remedy: text, affected: fc.array(text) })
  const items = fc.array(item.map(anItem), { minLength: 1, maxLength: 6 })
  const property = fc.property(text, items, (cluster, each) => {
    const message = renderMessage({ ...aNotification(each), cluster }, part =>
      part.replaceAll('&', '&amp;'),
    )
    const whole = messageText(message)
    const isBroken = /\p{Cs}|&(?!amp;)/u.test(whole)
    return Buffer.byteLength(whole) < 1_900 && whole.includes('CRITICAL') && !isBroken
  })
  await t.resolves(fc.assert(property, { seed: 1, numRuns: 60 }))
})
