// Goal: old tables give answers that are no worse than those of another node's running agent.
// Method: query the saved names of h1, with a scripted DNS server on h2.
import { Registry } from 'prom-client'
import t from 'tap'
import { encodeQuestion, parseReply } from '../../../../agent/network/dns/ask.ts'
import { Forwarder } from '../../../../agent/network/dns/forward.ts'
import { encodeAnswer, parseQuery } from '../../../../agent/network/dns/message.ts'
import { SavedNames } from '../../../../agent/network/dns/saved-names.ts'
import { DnsServer } from '../../../../agent/network/dns/server.ts'
import type { DnsSockets } from '../../../../agent/network/dns/sockets.ts'
import { EndpointState } from '../../../../proto/index.ts'
import { systemClock as clock } from '../../../../runtime/clock.ts'
import { systemFs as fs } from '../../../../runtime/fs.ts'
import { silentLog as log } from '../../../../runtime/log.ts'
import { systemRandom as random } from '../../../../runtime/random.ts'
import { aTable, aTask } from '../builders.ts'

const [CLIENT, FIRST, SECOND, DOWN] = ['10.1.0.2', '10.1.0.3', '10.1.0.4', '10.1.0.5']
const table = aTable(1, ['h1', 'h2'], {
  services: [{ serviceId: 'db', name: 'db' }],
  endpoints: [
    aTask('a', CLIENT, 'h1'),
    aTask('b', FIRST, 'h2', { serviceId: 'db' }),
    aTask('c', SECOND, 'h2', { serviceId: 'db' }),
    aTask('d', DOWN, 'h3', { serviceId: 'db', state: EndpointState.ENDPOINT_UNCONFIRMED }),
  ],
})

/** @param addresses the answer of h2, or undefined if it is away */
async function resolveDb(source: string, addresses?: string[]): Promise<unknown> {
  const sockets: DnsSockets = {
    listen: () => Promise.reject(new Error('not used')),
    async exchange(_transport, server, message) {
      const query = parseQuery(message)
      if (!query || !addresses || server !== '10.1.0.253') throw new Error('no response')
      return encodeAnswer(query, { kind: 'addresses', addresses }, 512)
    },
  }
  const deps = { clock, random, log, fs, sockets, registry: new Registry() }
  const forwarder = new Forwarder({ ...deps, own: () => new Set() })
  const server = new DnsServer({ ...deps, forwarder, metrics: { query() {}, malformed() {} } })
  const names = new SavedNames(server, random, 'h1', [table])
  const message = await names.handle(encodeQuestion({ name: 'db', type: 'A' }, 1), source, 'udp')
  return message && parseReply(message).addresses
}

t.test('another node chooses among the known addresses', async t => {
  t.same(await resolveDb(CLIENT), [FIRST, SECOND], 'no other node responds')
  t.same(await resolveDb(CLIENT, [SECOND, DOWN, '10.1.0.9']), [SECOND, DOWN])
  t.same(await resolveDb(CLIENT, ['10.1.0.9']), [FIRST, SECOND], 'an unknown address is ignored')
})

t.test("other nodes' tasks and standbys get no response, so they ask elsewhere", async t => {
  t.equal(await resolveDb(FIRST), undefined)
  t.equal(await resolveDb('10.1.0.253'), undefined)
})
