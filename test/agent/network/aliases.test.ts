// Goal: each container translates the ingress addresses of its peers, and of nobody else.
// Method: give the keeper tables and containers, and read the commands that it runs.
import t, { type Test } from 'tap'
import { AliasKeeper } from '../../../agent/network/containers/alias-keeper.ts'
import { planAliases } from '../../../agent/network/containers/aliases.ts'
import type { RunningContainer } from '../../../agent/network/types.ts'
import { seededRandom } from '../../../runtime/random.ts'
import { aState, aTable, aTask, ingress } from './builders.ts'
import { World } from './world.ts'

const NODES = ['h1', 'h2']
const MESH = ingress({
  endpoints: [
    aTask('client', '10.7.0.2', 'h1'),
    aTask('server', '10.7.0.3', 'h2'),
    aTask('stranger', '10.7.0.4', 'h1'),
  ],
})
const shared = (k: number, encrypted = false) =>
  aTable(k, NODES, {
    encrypted,
    endpoints: [aTask('client', `10.${k}.0.2`, 'h1'), aTask('server', `10.${k}.0.3`, 'h2')],
  })

function aContainer(pid: number, addresses: Record<string, string>): RunningContainer {
  return { pid, ingress: [], addresses: new Map(Object.entries(addresses)), hasGateway: true }
}

t.test('an alias leads to a network that both containers are on', async t => {
  const apart = aTable(3, NODES, { endpoints: [aTask('stranger', '10.3.0.2', 'h1')] })
  const aliasesOf = (taskId: string, ...tables: ReturnType<typeof aTable>[]) => [
    ...(planAliases(aState([MESH, apart, ...tables]), new Map()).get(taskId) ?? []),
  ]
  t.same(aliasesOf('client', shared(2), shared(1)), [['10.7.0.3', '10.1.0.3']])
  t.same(aliasesOf('client', shared(1), shared(2, true)), [['10.7.0.3', '10.2.0.3']], 'encrypted')
  t.same(aliasesOf('stranger', shared(1)), [])

  const containers = new Map([
    ['client', aContainer(1, { bridge: '172.17.0.2' })],
    ['plain', aContainer(2, { bridge: '172.17.0.3' })],
    ['stranger', aContainer(3, { lan: '192.168.7.2' })],
  ])
  const local = planAliases(aState([MESH]), containers)
  t.same([...(local.get('plain') ?? [])], [['10.7.0.2', '172.17.0.2']], 'the default bridge')
})

function aKeeper(t: Test) {
  const w = new World()
  const host = { stderr: '', ran: [] as string[] }
  const run = async (argv: readonly string[], input = '') => {
    host.ran.push(`${argv.join(' ')}\n${input}`)
    return { code: host.stderr ? 1 : 0, stdout: '', stderr: host.stderr }
  }
  const { clock, log } = w
  const keeper = new AliasKeeper({ clock, log, random: seededRandom(1), commands: { run } })
  t.teardown(() => Promise.all([keeper.stop(), w.networks.stop()]))
  const commands = async (ms = 1_000): Promise<readonly string[]> => {
    await w.pass(ms)
    return host.ran.splice(0)
  }
  return { keeper, host, commands }
}

t.test('a namespace is written when its aliases or its process change', async t => {
  const { keeper, commands } = aKeeper(t)
  const client = (pid: number) => aContainer(pid, { n1: '10.1.0.2' })
  keeper.update(aState([shared(1)]))
  keeper.observed('client', client(71))
  t.same(await commands(), [], 'no peer has an ingress address')
  keeper.update(aState([MESH, shared(1)]))
  t.match(await commands(), [/^nsenter -t 71 -n nft .*\{ 10\.7\.0\.3 : 10\.1\.0\.3 \}/s])
  keeper.update(aState([MESH, shared(1), aTable(3, NODES)]))
  keeper.observed('client', client(71))
  t.same(await commands(), [], 'nothing has changed for it')

  keeper.observed('client', { ...client(72), hasGateway: false })
  const route = /^nsenter -t 72 -n ip .*route replace 10\.7\.0\.0\/24 via 10\.1\.0\.2 /s
  t.match(await commands(), [/^nsenter -t 72 -n nft /, route], 'restarted without a default route')
  keeper.observed('client', undefined)
  keeper.update(aState([shared(1)]))
  t.same(await commands(), [], 'it has exited')
})

t.test('a failure is reported until a retry succeeds', async t => {
  const { keeper, host, commands } = aKeeper(t)
  keeper.update(aState([MESH, shared(1)]))
  host.stderr = 'nsenter: cannot open /proc/70/ns/net: No such file or directory'
  keeper.observed('client', aContainer(70, { n1: '10.1.0.2' }))
  await commands()
  t.same(keeper.problems(), [], 'an exit is not a failure')
  host.stderr = 'Error: Could not process rule: No such file or directory'
  keeper.observed('client', aContainer(71, { n1: '10.1.0.2' }))
  await commands()
  t.match(keeper.problems(), [/ingress addresses: nft: Error: Could not process rule/])
  host.stderr = ''
  t.equal((await commands(15_000)).length, 1)
  t.same(keeper.problems(), [])
})
