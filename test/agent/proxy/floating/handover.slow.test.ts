// Goal: open connections survive a move of the floating address, and only the new holder responds
// to ARP requests, even if the previous holder's daemon is stopped.
// Method: two holders with the real tools and a client, in network namespaces on a private bridge.
import { execFileSync, spawn } from 'node:child_process'
import { createInterface } from 'node:readline'
import t from 'tap'
import { FloatingHolder } from '../../../../agent/proxy/floating/holder.ts'
import { type Commands, hostCommands } from '../../../../agent/tools/commands.ts'
import { make } from '../../../../proto/codec.ts'
import { v1 } from '../../../../proto/index.ts'
import { systemClock } from '../../../../runtime/clock.ts'
import { MemoryFs } from '../../../../runtime/fs.ts'
import { MemoryLog } from '../../../../runtime/log.ts'
import { systemRandom } from '../../../../runtime/random.ts'
import { until } from '../../../support/cluster.ts'

t.setTimeout(90_000)
const FLOATING = '192.0.2.100'
const log = new MemoryLog()

/** Starts a script in a network namespace that ends with it. */
async function namespace(script: string) {
  const source = `process.stdin.on('end', process.exit).resume(); ${script}; console.log()`
  const child = spawn('unshare', ['-n', process.execPath, '-e', source])
  t.teardown(() => void child.kill())
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]()
  await lines.next()
  const enter = ['-n', '-t', String(child.pid)]
  const commands: Commands = {
    run: (argv, ...rest) => hostCommands.run(['nsenter', ...enter, ...argv], ...rest),
  }
  const sh = (line: string): string =>
    execFileSync('nsenter', [...enter, 'sh', '-ec', line], { encoding: 'utf8' })
  const request = async (line: string): Promise<unknown> => {
    child.stdin.write(line)
    return (await lines.next()).value
  }
  return { pid: child.pid, commands, sh, request }
}

// Each input names a connection, on which the client sends a request.
const client = await namespace(`const open = {}
  const connect = () => net.connect(80, '${FLOATING}').setEncoding('utf8').on('data', console.log)
  process.stdin.on('data', name => (open[name] ??= connect()).write(name))`)
client.sh('ip link add br0 up type bridge; ip address add 192.0.2.9/24 dev br0')

async function host(n: number) {
  const { pid, commands, sh } = await namespace(`net.createServer(socket => {
    let count = 0
    socket.on('data', () => socket[++count < 3 ? 'write' : 'end']('h${n}'))
  }).listen(80)`)
  const mac = `02:00:00:00:00:0${n}`
  client.sh(`ip link add v${n} up master br0 type veth peer name eth0 address ${mac} netns ${pid}`)
  sh(`ip link set lo up; ip link set eth0 up; ip address add 192.0.2.${n}/24 dev eth0`)
  // As on a node, connections are tracked.
  sh("nft 'add table t; add chain t c { type filter hook input priority 0; ct state new accept; }'")
  const holder = new FloatingHolder({
    clock: systemClock,
    random: systemRandom,
    fs: new MemoryFs(),
    log,
    commands,
    recordPath: '/floating',
    isConnected: () => true,
    changed: () => undefined,
  })
  t.teardown(() => holder.stop())
  const assign = (holdsFloatingAddress: boolean, floatingPrevious = ''): void => {
    const frame = { serves: true, floatingAddress: FLOATING, holdsFloatingAddress }
    holder.update(make(v1.ProxyFrame, { ...frame, floatingPrevious }))
  }
  return { mac, sh, holder, assign, hasAddress: () => sh('ip address').includes(FLOATING) }
}

const eventually = (holds: () => boolean): Promise<unknown> =>
  until(
    async () => holds(),
    20_000,
    () => `${String(holds)}: ${JSON.stringify(log.lines)}`,
  )
const cached = (): string => client.sh(`ip neighbour show ${FLOATING}`)
const responders = (): readonly string[] => [
  ...new Set(client.sh(`arping -b -c 2 -I br0 ${FLOATING} || true`).match(/02:[\d:]+/g)),
]

const [h1, h2] = [await host(1), await host(2)]
h1.assign(true)
await eventually(h1.hasAddress)

await t.test('a drained holder finishes its connections', async t => {
  t.equal(await client.request('a'), 'h1')
  h1.assign(false, '192.0.2.1')
  h2.assign(true, '192.0.2.1')
  await eventually(() => cached().includes(h2.mac))
  h1.sh('ip neighbour flush all')
  t.same([await client.request('a'), await client.request('b')], ['h1', 'h2'])
  t.match(cached(), h2.mac, "the previous holder's ARP requests do not draw the client back")
  await eventually(() => responders().join() === h2.mac)
  t.equal(await client.request('a'), 'h1')
  await eventually(() => h1.holder.via() === '')
  t.notMatch(h1.sh('ip address; nft list tables'), /\.100|skein/)
  t.equal(await client.request('b'), 'h2')
})

await t.test('a holder without a daemon yields', async t => {
  await h2.holder.stop()
  h1.assign(true, '192.0.2.2')
  await eventually(() => responders().join() === h1.mac && cached().includes(h1.mac))
  t.same([await client.request('b'), await client.request('c')], ['h2', 'h1'])
  t.same(
    log.lines.filter(({ level }) => level === 'warn'),
    [],
  )
})
