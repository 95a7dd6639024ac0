// Goal: a group keeps its limit while one of its services changes from replicated to global.
// Method: deploy with the real CLI, and count the members that serve after every write.
import t from 'tap'
import { TaskState, v1 } from '../../proto/index.ts'
import { SECOND } from '../manager/world.ts'
import { aCluster } from './cluster.ts'

const member = (name: string, tag: number, keys: string): string => `
  ${name}:
    image: "store:${tag}"
    volumes: ["${name}:/data"]
    ${keys}`

const APART = 'placement: { preferences: [{ spread: node.labels.zone }] }'
const IN_GROUP = 'x-skein: { group: store }'

const file = (first: string, tag: number) => ({
  'compose.yml': `services:${first}${member('b', tag, IN_GROUP)}${member('c', tag, IN_GROUP)}
volumes: { a: {}, b: {}, c: {} }`,
})

for (const [title, tag] of Object.entries({ 'stay as they are': 1, 'are updated too': 2 }))
  t.test(`one member is down at a time if the other services ${title}`, async t => {
    const cluster = await aCluster(t)
    for (const node of cluster.nodes) node.stopMs = () => SECOND
    const serving = () =>
      cluster.store
        .view(tx => tx.list('task'))
        .filter(it => it.status?.state === TaskState.RUNNING)
        .filter(it => it.desiredState <= TaskState.RUNNING)
    await cluster.deploy(
      file(member('a', 1, `deploy: { replicas: 3, ${APART} }\n    ${IN_GROUP}`), 1),
    )
    t.equal(serving().length, 5)

    let fewest = Infinity
    t.teardown(cluster.store.watch(() => void (fewest = Math.min(fewest, serving().length))))
    const { exit, output } = await cluster.deploy(
      file(member('a', tag, 'deploy: { mode: global }'), tag),
    )
    t.equal(exit, 0, output)
    t.equal(fewest, 4)
    t.notMatch(output, /Warning: group/)
    t.match(
      cluster.accepted
        .at(-1)
        ?.steps.find(({ name, kind }) => kind === 'service' && name === 'app_a'),
      { effects: { order: v1.ServiceEffects.Order.BY_MEMBER }, marks: { length: 0 } },
    )
    t.same(
      serving()
        .map(it => `${it.serviceName}.${it.slot || it.nodeId} ${it.spec?.container?.image}`)
        .toSorted(),
      ['a.n1', 'a.n2', 'a.n3', 'b.1', 'c.1'].map(name => `app_${name} store:${tag}`),
    )
  })
