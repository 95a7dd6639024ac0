// Goal: the commands that error messages and `why` recommend have the promised effect.
// Method: run a command that fails, run the command suggested in its error exactly as printed, then
// retry the first command. All commands use the real control API.
import t from 'tap'
import { make } from '../../proto/codec.ts'
import { NodeAvailability, NodeRole, NodeState, v1 } from '../../proto/index.ts'
import { LOG_FORMAT } from '../../proto/log-format.ts'
import { explain } from '../../manager/scheduler/explain.ts'
import type { Tx } from '../../manager/state/store/types.ts'
import { wordsOf } from '../manual/advice.ts'
import { aNode as aMember } from '../manager/api/fixture.ts'
import { aNode, aService, aTask } from '../manager/world.ts'
import { type RealControl, realControl } from './real-control.ts'

/**
 * Extracts the suggested command that starts with `like` from a message. Uppercase placeholders are
 * replaced with entries from `values`.
 */
function adviceIn(text: string, like: string, values: Readonly<Record<string, string>>): string {
  const start = `skein ${like.split(' ').slice(0, 2).join(' ')}`
  const at = text.indexOf(start)
  if (at < 0) return text
  const [, ...words] = wordsOf(text.slice(at).split('\n')[0] ?? '')
  return words.map(word => values[word] ?? word).join(' ')
}

interface Refusal {
  readonly what: string
  /**
   * True if the command succeeds and gives the advice at the end of a warning, rather than in an
   * error.
   */
  readonly isWarning?: true
  readonly given?: (tx: Tx) => void
  readonly files?: Readonly<Record<string, string>>
  readonly run: readonly string[]
  readonly advice: string
  readonly values?: Readonly<Record<string, string>>
  /** Simulates the manager's control loops while the commands run. */
  readonly meanwhile?: (control: RealControl) => () => void
}

const STACK = (networks: string): string => `
name: shop
services: { web: { image: "web:1", networks: [front], volumes: ["data:/data"] } }
volumes: { data: { external: true } }
networks: { front: ${networks} }
`

/** Starts and stops managers to match each node's desired role, as the role loop does. */
function obey({ store }: RealControl): () => void {
  return store.watch(({ changes }) => {
    for (const { kind, after } of changes) {
      if (kind !== 'node' || !after) continue
      const isManager = after.spec?.role === NodeRole.MANAGER
      if (isManager === (after.manager !== null)) continue
      const manager = isManager ? make(v1.ManagerStatus, { raftId: 7, reachability: 2 }) : null
      void store.update(tx => {
        const node = tx.get('node', after.id)
        if (node) tx.update('node', { ...node, manager, role: node.spec?.role ?? 0 })
      })
    }
  })
}

function volume(tx: Tx, init: object): void {
  tx.update('cluster', { ...tx.cluster(), logFormat: LOG_FORMAT })
  const spec = { annotations: { name: 'data' } }
  tx.create('volume', make(v1.Volume, { id: 'v1', spec, ...init }))
}

const REFUSALS: readonly Refusal[] = [
  {
    what: 'rotating the unlock key while autolock is disabled',
    run: ['swarm', 'unlock-key', '--rotate'],
    advice: 'swarm update --autolock',
  },
  {
    what: 'removing a manager',
    given: tx => tx.create('node', aMember('m2', { manager: true, state: NodeState.DOWN })),
    run: ['node', 'rm', 'm2'],
    advice: 'node demote host-m2',
    meanwhile: obey,
  },
  {
    what: 'demoting the last manager',
    given: tx => tx.create('node', aMember('w1')),
    run: ['node', 'demote', 'm1'],
    advice: 'node promote w1',
    values: { NODE: 'w1' },
    meanwhile: obey,
  },
  {
    what: 'moving a volume that is already being moved',
    given: tx => {
      for (const id of ['h1', 'h2', 'h3']) tx.create('node', aMember(id))
      volume(tx, {
        copies: [{ nodeId: 'h1' }],
        move: { id: 'x', fromNodeId: 'h1', toNodeId: 'h2' },
      })
    },
    run: ['volume', 'move', '-d', 'data', '--to', 'h3'],
    advice: 'volume move --cancel data',
  },
  {
    what: 'a backup without a destination',
    given: tx => {
      tx.create('node', aMember('h1'))
      volume(tx, { copies: [{ nodeId: 'h1' }] })
    },
    run: ['volume', 'backup', '-d', 'data'],
    advice: 'volume backup data --to /backups -d',
    values: { '…': '/backups -d' },
  },
  {
    what: 'a stack with an external volume that does not exist',
    files: { '/stack.yml': STACK('{}') },
    run: ['deploy', '-d', '/stack.yml'],
    advice: 'volume create data',
  },
  {
    what: 'a volume with two copies',
    isWarning: true,
    given: tx => {
      for (const id of ['h1', 'h2']) tx.create('node', aMember(id))
      volume(tx, { copies: ['h1', 'h2'].map(nodeId => ({ nodeId, unclaimed: true })) })
    },
    run: ['volume', 'ls'],
    advice: 'volume settle data --node host-h1',
    values: { NODE: 'host-h1' },
  },
  {
    what: 'a network that is nearly full',
    isWarning: true,
    given: tx => {
      const subnet = '10.9.0.0/29'
      const spec = { annotations: { name: 'front' }, driver: 'overlay', ipam: [{ subnet }] }
      tx.create('network', make(v1.Network, { id: 'n1', spec, subnet }))
      for (const n of [1, 2, 3, 4, 5, 6]) {
        const networks = [{ networkId: 'n1', address: `10.9.0.${n}` }]
        tx.create('task', make(v1.Task, { id: `t${n}`, networks }))
      }
    },
    run: ['network', 'ls'],
    advice: 'network update front --add-subnet 10.9.1.0/24',
    values: { CIDR: '10.9.1.0/24' },
  },
]

for (const { what, isWarning, given, files, run, advice, values, meanwhile } of REFUSALS)
  t.test(`the suggested command fixes the problem: ${what}`, async t => {
    const control = await realControl(t)
    const { skein, store } = control
    if (given) await store.update(given)
    for (const [path, text] of Object.entries(files ?? {})) control.files.set(path, text)
    const end = meanwhile?.(control)
    const refused = await skein(...run)
    t.equal(refused.code === 0, isWarning === true, refused.stderr)
    const words = adviceIn(refused.stdout + refused.stderr, advice, values ?? {})
    t.equal(words, advice, refused.stderr)
    t.match(await skein(...words.split(' ')), { code: 0 }, words)
    const again = await skein(...run)
    t.equal(again.code, 0, again.stderr)
    t.notMatch(again.stdout + again.stderr, `skein ${advice}`)
    end?.()
  })

t.test('the suggested node updates are accepted as printed', async t => {
  const { store, skein } = await realControl(t)
  const placement = { constraints: ['node.labels.rack == row 3'] }
  const service = aService('web', { task: { container: { image: 'web:1' }, placement } })
  const waiting = aTask(service, { nodeId: '', status: { state: 64 } })
  const labelled = { annotations: { name: 'n7', labels: { rack: 'row 3' } } }
  await store.update(tx => {
    tx.create('node', aNode('n7', { spec: { ...labelled, availability: NodeAvailability.DRAIN } }))
    tx.create('node', aNode('n8'))
    tx.create('service', service)
    tx.create('task', waiting)
  })
  const { suggestions } = store.view(tx => explain(waiting, tx, 0))
  const lines = suggestions.map(({ command }) => command.replace(/^skein /, ''))
  t.equal(lines.length, 3, lines.join('; '))
  for (const line of lines) {
    const words = [...line.matchAll(/'([^']*)'|(\S+)/g)].map(([, quoted, bare]) => quoted ?? bare)
    t.match(await skein(...(words as string[])), { code: 0 }, line)
  }
  const specOf = (id: string) => store.view(tx => tx.get('node', id)?.spec)
  t.equal(specOf('n7')?.availability, NodeAvailability.ACTIVE)
  t.same(specOf('n8')?.annotations?.labels, { rack: 'row 3' })
})
