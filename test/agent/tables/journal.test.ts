// Goal: acknowledged table changes survive a restart, so that removed tasks do not receive
// connections again.
// Method: run the real journal and storage on in-memory files, in virtual time. A restart is
// simulated by opening a new journal on the same files.
import t from 'tap'
import { type AgentEndpointTables, NO_TABLES } from '../../../agent/tables/tables.ts'
import { Storage } from '../../../agent/storage.ts'
import { TableJournal } from '../../../agent/tables/journal.ts'
import { make } from '../../../proto/codec.ts'
import { EndpointState, type NetworkTable, v1 } from '../../../proto/index.ts'
import { SimClock } from '../../../runtime/clock.ts'
import { MemoryFs } from '../../../runtime/fs.ts'
import { MemoryLog } from '../../../runtime/log.ts'
import { seededRandom } from '../../../runtime/random.ts'
import { advance } from '../builders.ts'

const { ENDPOINT_READY: READY, ENDPOINT_DRAINING: DRAINING } = EndpointState

const row = (taskId: string, state: EndpointState) => make(v1.EndpointEntry, { taskId, state })

function tablesOf(endpoints: readonly ReturnType<typeof row>[]): AgentEndpointTables {
  const table = make(v1.NetworkTable, { networkId: 'net', vni: 4097 })
  return { ...NO_TABLES, networks: new Map([['net', { ...table, endpoints }]]) }
}

function journalOn(fs: MemoryFs, clock: SimClock) {
  const log = new MemoryLog()
  const storage = new Storage({ fs, log, dir: '/state' })
  return { log, journal: new TableJournal({ storage, clock, random: seededRandom(1), log }) }
}

const readyIn = ({ networks }: AgentEndpointTables): string[] =>
  (networks.get('net')?.endpoints ?? []).filter(r => r.state === READY).map(r => r.taskId)

t.test(
  'writes a removal to disk before reporting its revision as persisted, together with the replacement',
  async t => {
    const [fs, clock] = [new MemoryFs(), new SimClock(1_000_000)]
    const { journal } = journalOn(fs, clock)
    const [web1, web2] = [row('web1', READY), row('web2', READY)]
    journal.note(tablesOf([web1, web2]), 1)
    t.equal(journal.durableState, 1, 'no task was removed')
    await advance(clock, 1_500, 100)
    journal.note(tablesOf([row('web1', DRAINING), web2]), 2)
    journal.note(tablesOf([row('web1', DRAINING), web2, row('web3', READY)]), 3)
    t.equal(journal.durableState, 1)
    await advance(clock, 20)
    t.equal(journal.durableState, 3)
    t.strictSame(readyIn(await journalOn(fs, clock).journal.load()), ['web2', 'web3'])
    await advance(clock, 300, 50)
    t.strictSame(readyIn(await journalOn(fs, clock).journal.load()), ['web2', 'web3'])
  },
)

t.test('a growing table is written no more often than a large table', async t => {
  const [fs, clock] = [new MemoryFs(), new SimClock(1_000_000)]
  const { journal } = journalOn(fs, clock)
  const rows = Array.from({ length: 3_000 }, (_, n) => row(`t${1_000 + n}`, READY))
  const stored = async () => readyIn(await journalOn(fs, clock).journal.load()).length
  journal.note(tablesOf(rows.slice(0, 1)), 1)
  await advance(clock, 1_500, 100)
  journal.note(tablesOf(rows.slice(0, 2)), 2)
  journal.note(tablesOf(rows), 3)
  await advance(clock, 29_000, 500)
  t.equal(await stored(), 66, 'only the first additions, and the newest')
  await advance(clock, 2_000, 500)
  t.equal(await stored(), 3_000)
})

t.test('treats a missing row as a removal', async t => {
  const [fs, clock] = [new MemoryFs(), new SimClock(1_000_000)]
  const { journal } = journalOn(fs, clock)
  journal.note(tablesOf([row('web1', READY), row('web2', READY)]), 1)
  await advance(clock, 1_500, 100)
  journal.note(tablesOf([row('web2', READY)]), 2)
  await advance(clock, 20)
  t.strictSame(readyIn(await journalOn(fs, clock).journal.load()), ['web2'])
})

t.test('a container that leaves one network stays in the other', async t => {
  const [fs, clock] = [new MemoryFs(), new SimClock(1_000_000)]
  const { journal } = journalOn(fs, clock)
  const both = tablesOf([row('web1', READY)])
  const other = { ...both.networks.get('net'), networkId: 'other' } as NetworkTable
  const on = (tables: AgentEndpointTables): AgentEndpointTables => ({
    ...tables,
    networks: new Map([...tables.networks, ['other', other]]),
  })
  journal.note(on(both), 1)
  await advance(clock, 1_500, 100)
  journal.note(on(tablesOf([])), 2)
  await advance(clock, 20)
  const loaded = await journalOn(fs, clock).journal.load()
  t.strictSame(readyIn(loaded), [])
  t.equal(loaded.networks.get('other')?.endpoints[0]?.state, READY)
})

t.test('a failed write is logged and delays nothing', async t => {
  const [fs, clock] = [new MemoryFs(), new SimClock(1_000_000)]
  const { journal, log } = journalOn(fs, clock)
  journal.note(tablesOf([row('web1', READY)]), 1)
  fs.write = async () => {
    throw new Error('no space left on device')
  }
  journal.note(tablesOf([]), 2)
  await advance(clock, 20)
  t.equal(journal.durableState, 2)
  t.match(log.lines, [{ level: 'warn', fields: { error: 'no space left on device' } }])
})

t.test('a service whose endpoints are replaced during a large burst keeps one', async t => {
  const [fs, clock] = [new MemoryFs(), new SimClock(1_000_000)]
  const { journal } = journalOn(fs, clock)
  const burst = Array.from({ length: 200 }, (_, n) => row(`t${1_000 + n}`, READY))
  const web = (id: string) => ({ ...row(id, READY), serviceId: 'web' })
  journal.note(tablesOf([web('web1')]), 1)
  await advance(clock, 1_500, 100)
  journal.note(tablesOf([...burst, web('web2')]), 2)
  journal.note(tablesOf([...burst, web('web3')]), 3)
  await advance(clock, 20)
  t.strictSame(readyIn(await journalOn(fs, clock).journal.load()).slice(-1), ['web3'])
})
