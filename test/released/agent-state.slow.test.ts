// Goal: an agent loads the endpoint tables that every release saved, with their rows in order.
// Method: load each recorded data directory, as it is and with its rows reversed.
import { join } from 'node:path'
import t from 'tap'
import { Storage } from '../../agent/storage.ts'
import { TableJournal } from '../../agent/tables/journal.ts'
import { systemClock } from '../../runtime/clock.ts'
import { systemFs } from '../../runtime/fs.ts'
import { silentLog } from '../../runtime/log.ts'
import { systemRandom } from '../../runtime/random.ts'
import { RELEASES } from './releases.ts'
import { unpackState } from './state.ts'

let largest = 0

for (const { version, commit } of RELEASES)
  t.test(`the saved tables of ${version} are sorted`, async t => {
    const deps = { fs: systemFs, log: silentLog, clock: systemClock, random: systemRandom }
    const storage = new Storage({ ...deps, dir: join(unpackState(t, commit), 'agent') })
    const load = () => new TableJournal({ ...deps, storage }).load()
    const { networks, peers } = await storage.loadNetworks()
    const tables = await load()
    for (const { networkId, endpoints } of networks) {
      const ids = tables.networks.get(networkId)?.endpoints.map(({ taskId }) => taskId)
      t.strictSame(ids, ids?.toSorted())
      t.ok(endpoints.every(({ taskId }) => ids?.includes(taskId)))
      largest = Math.max(largest, endpoints.length)
    }
    const reversed = networks.map(table => ({ ...table, endpoints: table.endpoints.toReversed() }))
    await storage.saveNetworks({ networks: reversed, peers })
    t.strictSame(await load(), tables)
  })

t.test('a recorded table has several rows', async t => t.ok(largest > 1))
