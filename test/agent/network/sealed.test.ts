// Goal: no container joins a sealed network before both of its filters are in place.
// Method: runs a node's network layer against a model kernel. test/e2e/network/sealed.slow.test.ts
// sends packets through the real filters.
import t from 'tap'
import { make } from '../../../proto/codec.ts'
import { v1 } from '../../../proto/index.ts'
import { sealConstraint } from '../../../services/seal/constraint.ts'
import { aState, aTable } from './builders.ts'
import { onN5, task, World } from './world.ts'

const sealed = (k: number, nodes = ['h1']) => aTable(k, nodes, { internal: true, sealed: true })
const onN6 = task('b', ['network-6', '10.6.0.2'])
const FILTERS = ['ovb1005 ingress', 'ovb1005 egress']

function node(): World {
  const w = new World()
  w.networks.update(aState([sealed(5), aTable(6, ['h1'])]))
  return w
}

t.test('seals only sealed networks, repairs the seal, and removes it with the network', async t => {
  const w = node()
  t.match(await w.during(100, w.networks.prepare(onN5, 5_000)), { dns: ['10.5.0.254'] })
  t.strictSame([...w.kernel.filters.keys()], FILTERS)
  t.equal(w.kernel.links.get('ovb1005')?.nfCall, 1, 'the rules see packets before the bridge does')
  const rules = w.kernel.sealed.text
  t.match(rules, 'ip daddr != { 10.5.0.0/24 } drop')
  t.notMatch(rules, '10.6.0')

  w.kernel.sealed.text = undefined
  w.kernel.filters.clear()
  await w.pass(6_000)
  t.strictSame([w.kernel.sealed.text, [...w.kernel.filters.keys()]], [rules, FILTERS])

  w.networks.update(aState([sealed(5, ['h1', 'h2']), aTable(6, ['h1'])]))
  await w.pass(100)
  t.match(w.kernel.sealed.text, 'ip daddr { 10.5.0.254, 10.5.0.253 } jump', 'a new host')

  w.networks.update(aState([aTable(6, ['h1'])]))
  await w.pass(100)
  t.strictSame([w.kernel.sealed.text, w.kernel.filters.size], [undefined, 0])
})

t.test('a network that cannot be sealed starts no container, and delays no other', async t => {
  for (const tool of ['tc', 'nft']) {
    const w = node()
    // Only the seal lacks the tool. Without any of its rules, the other network would wait too.
    let isMissing = true
    const run = w.kernel.run.bind(w.kernel)
    w.kernel.run = async (argv, input) => {
      if (
        isMissing &&
        argv[0] === tool &&
        (tool === 'tc' || input?.includes('skein_sealed') === true)
      )
        throw new Error(`${tool} is not installed`)
      return run(argv, input)
    }
    const [rejected, other] = [onN5, onN6].map(each => w.networks.prepare(each, 500))
    t.match(await w.during(600, Promise.allSettled([rejected, other])), [
      { reason: { message: `network n5: failed to seal it: ${tool} is not installed` } },
      { status: 'fulfilled' },
    ])
    t.equal(w.networks.applied().revision, 1)
    isMissing = false
    t.match(await w.during(6_000, w.networks.prepare(onN5, 6_000)), { dns: ['10.5.0.254'] })
  }
})

t.test('rejects a container that would be a way out', async t => {
  const w = node()
  for (const [init, message] of [
    [{ networks: [...onN5.networks, ...onN6.networks] }, 'cannot also join network n6'],
    [{ localNetworks: [{ name: 'lan' }] }, 'cannot also join network lan'],
    [{ containerWorkloadId: 'c' }, 'a standalone container cannot join it'],
  ] as const) {
    const prepared = w.networks.prepare(make(v1.Task, { ...onN5, ...init }), 500)
    t.match(await w.during(100, prepared), { code: 'FailedPrecondition', message })
  }
})

t.test('a network whose managers forget its seal is closed, and starts no copy', async t => {
  const w = node()
  const spec = { placement: { constraints: [sealConstraint('shop')] } }
  const ofCopy = make(v1.Task, { ...onN5, spec })
  t.match(await w.during(100, w.networks.prepare(ofCopy, 5_000)), { dns: ['10.5.0.254'] })
  w.networks.update(aState([aTable(5, ['h1'], { internal: true })]))
  await w.pass(6_000)
  t.strictSame([w.kernel.sealed.text, [...w.kernel.filters.keys()]], [undefined, FILTERS])
  t.match(await w.during(100, w.networks.prepare(ofCopy, 500)), {
    code: 'FailedPrecondition',
    message: 'the managers have not sealed network n5',
  })
})
