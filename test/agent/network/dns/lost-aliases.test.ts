// Goal: a container that outlives its project's `db` does not get another project's `db`.
// Method: apply a sequence of endpoint tables, and resolve names after the last one.
import t from 'tap'
import { answer, type NameTables, nameTables } from '../../../../agent/network/dns/answer.ts'
import type { NetworkTable } from '../../../../proto/index.ts'
import { seededRandom } from '../../../../runtime/random.ts'
import { aTable, aTask } from '../builders.ts'

const app = aTask('app', '10.1.0.5', 'h1', { project: 's', serviceId: 'app' })
const db = aTask('db', '10.1.0.6', 'h1', { project: 's', aliases: ['DB'] })
const other = aTask('other', '10.1.0.7', 'h1', { project: 'o', aliases: ['db', 'logs'] })
const whole = aTable(1, ['h1'], { endpoints: [app, db, other] })
const without = aTable(1, ['h1'], { endpoints: [app, other] })

function resolve(name: string, ...steps: NetworkTable[]): string {
  let tables: NameTables = nameTables('h1', [])
  for (const step of steps) tables = nameTables('h1', [step], tables)
  const found = answer({ name, type: 'A' }, '10.1.0.5', tables, seededRandom(1))
  return found.kind === 'addresses' ? found.addresses.join() : found.kind
}

t.test('a standalone container waits for its own server', async t => {
  t.equal(resolve('db', whole, { ...whole, endpoints: without.endpoints }), 'nxdomain')
  t.equal(resolve('db', whole, without, { ...without, mtu: 1300 }), 'nxdomain')
  t.equal(resolve('db', whole, without, whole), '10.1.0.6')
  t.equal(resolve('logs', whole, without), '10.1.0.7')
  const stopped = aTable(1, ['h1'], { endpoints: [other] })
  t.equal(resolve('db', whole, without, stopped, without), '10.1.0.7', 'until it restarts')
})

t.test('a task keeps the names of its removed service and stack', async t => {
  const entry = { serviceId: 'app', name: 's_app', project: 's' }
  const server = { serviceId: 'db', name: 's_db', project: 's', aliases: ['db'] }
  for (const services of [[entry, server], [{ ...entry, reservedNames: ['db'] }]]) {
    const before = aTable(1, ['h1'], { endpoints: [app, other], services })
    t.equal(resolve('db', before, without), 'nxdomain')
  }
})
