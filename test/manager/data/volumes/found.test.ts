// Goal: volumes that already exist on engines are recorded once, along with which copy is
// authoritative, and produce the correct errors and warnings.
// Method: write the engines' volume listings into an in-memory store.
import t from 'tap'
import { createMemoryStore } from '../../../../manager/state/store/memory-proposer.ts'
import { layoutNotices } from '../../../../manager/data/volumes/layout-notices.ts'
import { volumeAdvice } from '../../../../manager/data/volumes/advice.ts'
import { checkVolumes } from '../../../../manager/data/volumes/admission.ts'
import { addFound, isUnrecorded } from '../../../../manager/data/volumes/discovery.ts'
import { make } from '../../../../proto/codec.ts'
import { MountType, type Service, v1 } from '../../../../proto/index.ts'
import { SimClock } from '../../../../runtime/clock.ts'
import { silentLog } from '../../../../runtime/log.ts'
import { seededRandom } from '../../../../runtime/random.ts'
import { STACK_LABEL } from '../../../../services/compose/stack.ts'
import { aNode, aService, aTask, aTaskSpec } from '../../world.ts'

const random = seededRandom(1)
const mounting = (name: string, source: string, more: object = {}): Service =>
  aService(name, {
    task: aTaskSpec({
      container: { image: 'x', mounts: [{ type: MountType.VOLUME, source, target: '/data' }] },
    }),
    ...more,
  })

async function aStore(...services: readonly Service[]) {
  const store = createMemoryStore({ clock: new SimClock(), random, log: silentLog })
  await store.update(tx => {
    for (const id of ['h1', 'h2', 'h3']) tx.create('node', aNode(id))
    for (const service of services) {
      tx.create('service', service)
      tx.create('task', aTask(service, { nodeId: 'h1' }))
    }
  })
  const find = (nodeId: string, Name: string, more: object = {}): Promise<void> =>
    store.update(tx => addFound(tx, { nodeId, volume: { Name, Driver: 'local', ...more } }, random))
  const copies = (name: string): string | undefined =>
    store
      .view(tx => tx.byName('volume', name)[0])
      ?.copies.map(copy => `${copy.nodeId}${copy.unclaimed ? ' unclaimed' : ''}`)
      .join(', ')
  return { store, find, copies }
}

t.test(
  'the copy that a task uses is authoritative, and other copies are listed as unclaimed',
  async t => {
    const { store, find, copies } = await aStore(mounting('db', 'data'))
    await find('h2', 'data')
    await find('h1', 'data')
    await find('h1', 'data')
    t.equal(copies('data'), 'h2 unclaimed, h1')
    await find('h3', 'spare', { Labels: { a: 'b' } })
    t.equal(copies('spare'), 'h3 unclaimed')
    await find('h1', 'a'.repeat(64))
    await find('h1', 'skein-move-1')
    await find('h1', 'shared', { Options: { type: 'nfs', device: ':/x' } })
    t.same(
      store.view(tx => tx.list('volume').map(({ spec }) => spec?.annotations?.name)),
      ['data', 'spare', 'shared'],
    )
    t.equal(copies('shared'), '', 'a volume on a file server has no copies')
    for (let i = 0; i < 40; i++) await find(`n${i}`, 'everywhere')
    t.equal(copies('everywhere')?.split(',').length, 16, 'the number of recorded copies is bounded')
    const known = { nodeId: 'h2', volume: { Name: 'data' } }
    t.notOk(store.view(tx => isUnrecorded(tx, known)))
  },
)

t.test(
  'an external volume must exist, but stack volumes and previously mounted volumes need not',
  async t => {
    const { store, find } = await aStore()
    const labels = { [STACK_LABEL]: 'shop' }
    const { spec } = mounting('db', 'data', { annotations: { name: 'db', labels } })
    const check = (before: Service['spec'] = null): void =>
      store.view(tx => spec && checkVolumes(tx, spec, before)) ?? undefined
    t.throws(() => check(), { code: 'NotFound', message: /external volume data not found/ })
    t.doesNotThrow(() => check(spec))
    await find('h2', 'data')
    t.doesNotThrow(() => check())
    const free = mounting('db', 'other').spec
    t.doesNotThrow(
      () => store.view(tx => free && checkVolumes(tx, free)),
      'the service does not belong to a stack',
    )
  },
)

t.test(
  'a deploy reports where tasks will find their data and how to choose a different node',
  async t => {
    const { store } = await aStore()
    await store.update(tx => {
      const copies = [{ nodeId: 'h2' }]
      for (const name of ['full', 'new'])
        tx.create(
          'volume',
          make(v1.Volume, {
            id: name,
            spec: { annotations: { name } },
            copies: name === 'new' ? [] : copies,
          }),
        )
    })
    const advice = (service: Service): string =>
      store.view(tx => [...volumeAdvice(tx, service), ...layoutNotices(tx, service)]).join('; ')
    t.equal(advice(mounting('db', 'full')), '')
    await store.update(tx => {
      const copies = ['n1', 'n2'].map(nodeId => ({ nodeId, unclaimed: true }))
      tx.create(
        'volume',
        make(v1.Volume, { id: 'two', spec: { annotations: { name: 'two' } }, copies }),
      )
      for (const id of ['n1', 'n2'])
        tx.create('node', aNode(id, { description: { hostname: 'host' } }))
    })
    t.match(
      advice(mounting('db', 'two')),
      /has data on n1 and on n2, .* skein volume settle two --node NODE$/,
      'nodes with the same name are identified by ID',
    )
    const three = { mode: 'replicated', replicated: { replicas: 3 } }
    t.match(advice(mounting('db', 'full', three)), /all 3 tasks of db will run there and share it/)
    t.match(advice(mounting('db', 'new', three)), /each of the 3 tasks of db has its own copy/)
    await store.update(tx => {
      const spec = { annotations: { name: 'server' }, options: { type: 'nfs' } }
      tx.create('volume', make(v1.Volume, { id: 'server', spec }))
    })
    t.equal(advice(mounting('db', 'server', three)), '', 'all nodes have the same data')
    t.match(
      advice(mounting('agent', 'full', { mode: 'global', global: {} })),
      /tasks of agent on other nodes will start with a separate, empty volume/,
    )
  },
)
