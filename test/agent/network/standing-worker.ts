// The part of persistent-commands.e2e.test.ts that runs in a separate network namespace. It prints
// the final state of the kernel.
import { type CommandResult, type Commands, hostCommands } from '../../../agent/tools/commands.ts'
import { show } from '../../../agent/network/kernel/show.ts'
import { PersistentCommands } from '../../../agent/tools/persistent-commands.ts'
import { systemClock } from '../../../runtime/clock.ts'

const LIMIT_MS = 20_000
const standing = new PersistentCommands(systemClock, hostCommands)
const refuse = (): never => {
  throw new Error('started, though it stands ready')
}
const asking: Commands = { run: refuse, quick: standing }
const once = async (...argv: readonly string[]): Promise<string> =>
  (await hostCommands.run(argv, undefined, LIMIT_MS)).stdout
const codes = async (argv: readonly string[], inputs: readonly string[]): Promise<number[]> => {
  const seen: number[] = []
  for (const input of inputs) seen.push((await standing.run(argv, input, LIMIT_MS)).code)
  return seen
}

await once('ip', 'link', 'add', 'br0', 'type', 'bridge')
await once('ip', 'link', 'set', 'br0', 'up')
const neighbour = (n: number, device = 'br0'): string =>
  `neigh replace 10.0.0.${n} lladdr 02:00:00:00:00:0${n} dev ${device} nud permanent\n`
const ip = await codes(
  ['ip', '-force', '-batch', '-'],
  [neighbour(5), neighbour(6, 'none') + neighbour(7), neighbour(8)],
)
await once('nft', 'add table ip t; add set ip t s { type ipv4_addr; }')
const element = (n: number, name = 's'): string => `add element ip t ${name} { 1.1.1.${n} }\n`
const nft = await codes(
  ['nft', '-f', '-'],
  // Verify that nft transactions are atomic.
  [element(1) + element(2), element(3) + element(4, 'none'), element(5)],
)
// The second call reuses the process that the first call started.
await show(asking, 'ip', ['link show'])
const [neighbours = '', links = ''] = await show(asking, 'ip', [
  'neigh show nud permanent',
  'link show',
])
const [entries = ''] = await show(asking, 'bridge', ['fdb show'])
const list = async (set: string): Promise<CommandResult> =>
  standing.run(['nft', '-s', '-f', '-'], `list set ip t ${set}\n`, LIMIT_MS)
const none = await list('none')
const listed = (await list('s')).stdout
const others = await standing.run(['echo', 'true'], undefined, LIMIT_MS)
console.log(
  JSON.stringify({
    ip,
    nft,
    links: (JSON.parse(links) as { ifname: string }[]).map(({ ifname }) => ifname),
    entries: JSON.parse(entries).length > 0,
    none: [none.code, none.stderr.split('\n')[0]],
    neighbours: (JSON.parse(neighbours) as { dst: string }[]).map(({ dst }) => dst).sort(),
    elements: /elements = (\{[^}]*\})/.exec(listed)?.[1]?.replace(/\s+/g, ' '),
    others: others.stdout.trim(),
  }),
)
standing.close()
