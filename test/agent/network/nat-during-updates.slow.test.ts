// Goal: a connection that starts while the kernel commits a change to the table is translated.
// Method: in a separate network namespace, send datagrams without pause while the real nft applies
// changes. A last chain counts and drops them, so that each one is the first of a new connection.
import t, { type Test } from 'tap'
import { spawnSync } from 'node:child_process'
import { changeOf } from '../../../agent/network/nft/change.ts'
import { nftTables } from '../../../agent/network/nft/tables.ts'
import { type NftTable, tableText } from '../../../agent/network/nft/text.ts'
import type { NetworkTable } from '../../../proto/index.ts'
import { ingressTable, plan, vipTable } from './balance-fixture.ts'

const ROUNDS = 400

const SENDER = `
const socket = require('node:dgram').createSocket('udp4').on('error', () => {})
const send = () => {
  for (let i = 0; i < 500; i++) for (const to of ['10.5.0.200', '192.0.2.1']) socket.send('x', 53, to)
  setImmediate(send)
}
send()`

const OBSERVER = `table ip observer {
  chain last {
    type filter hook postrouting priority srcnat + 100;
    ct status and dnat == 0 counter drop comment "withoutDnat"
    ct status and snat == 0 counter drop comment "withoutSnat"
    counter drop comment "translated"
  }
}`

const tableOf = (...tables: NetworkTable[]) => nftTables(plan(...tables)).ip as NftTable
const both = tableOf(vipTable, ingressTable)
const one = tableOf(
  ...[vipTable, ingressTable].map(table => ({ ...table, endpoints: table.endpoints.slice(1) })),
)

/** Applies two inputs in turn, and returns the observer's counters. */
function countDuring(t: Test, there = '', back = '') {
  const dir = t.testdir({ start: `${tableText(both)}${OBSERVER}\n`, there, back, sender: SENDER })
  const script = `
ip link set lo up && ip address add 192.0.2.1/32 dev lo && ip route add default dev lo
nft -f start
"$0" --input-type=commonjs < sender & trap "kill $!" EXIT
for round in $(seq ${ROUNDS}); do nft -f there; nft -f back; done
nft list table ip observer`
  const argv = ['-n', 'sh', '-ec', script, process.execPath]
  const { status, stdout, stderr } = spawnSync('unshare', argv, { cwd: dir, timeout: 240_000 })
  t.equal(status, 0, String(stderr))
  const counters = String(stdout).matchAll(/packets (\d+) .* comment "(\w+)"/g)
  return Object.fromEntries([...counters].map(([, packets, name]) => [name, Number(packets)]))
}

t.setTimeout(500_000)
for (const [name, there, back] of [
  ['backends change', changeOf(both, one)?.text, changeOf(one, both)?.text],
  ['the table is replaced', tableText(one), tableText(both)],
])
  t.test(`new connections are translated while ${name}`, async t => {
    t.setTimeout(250_000)
    const { translated, ...missed } = countDuring(t, there, back)
    t.ok(translated > ROUNDS, `${translated} translated`)
    t.same(missed, { withoutDnat: 0, withoutSnat: 0 })
  })
