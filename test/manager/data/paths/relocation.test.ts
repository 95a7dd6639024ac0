// Goal: a service leaves a directory behind only if it is still empty after the service stopped.
// Method: change a service's constraints shortly after its directory was found to be empty.
import t from 'tap'
import { make } from '../../../../proto/codec.ts'
import { TaskState, v1 } from '../../../../proto/index.ts'
import { SECOND } from '../../world.ts'
import { aPathWorld, constrained, service } from './path-world.ts'

for (const writes of ['before the update', 'while it stops', 'nothing'] as const)
  t.test(`a service that is constrained to another node writes ${writes}`, async t => {
    const p = await aPathWorld(t)
    const agent = p.world.agent('n1')
    agent.outcome = () => TaskState.RUNNING
    p.disk.set('n1 /opt/db', 'empty')
    await p.deploy(service('db', ['/opt/db:/data'], constrained('n1')))
    if (writes === 'before the update') p.disk.set('n1 /opt/db', 'directory')

    const report = agent.report.bind(agent)
    agent.report = (...status) =>
      void p.world.deps.clock.after(3 * SECOND, () => {
        if (writes === 'while it stops') p.disk.set('n1 /opt/db', 'directory')
        report(...status)
      })
    await p.world.update(p.tasks('db')[0]?.serviceId ?? '', spec => ({
      ...spec,
      task: {
        ...spec.task,
        placement: { ...spec.task?.placement, constraints: ['node.hostname==n2'] },
      },
    }))
    await p.world.run(20 * SECOND)

    if (writes === 'nothing') t.same(p.where('db'), ['n2'])
    else t.match(p.where('db').join(), 'is on node n1, which the placement constraints exclude')
  })

t.test('a writer keeps running if its new constraints match no node', async t => {
  const p = await aPathWorld(t)
  p.disk.set('n1 /opt/db', 'empty')
  await p.deploy(service('db', ['/opt/db:/data'], constrained('n1')))
  await p.deploy(service('db', ['/opt/db:/data'], constrained('typo')))
  t.match(p.where('db'), [/constraint/, 'n1'])
})

for (const order of ['stop-first', 'start-first'])
  for (const writes of [true, false])
    t.test(`a node qualifies long after a ${order} update (last write: ${writes})`, async t => {
      const p = await aPathWorld(t, { 'n1 /opt/db': 'empty' })
      const agent = p.world.agent('n1')
      agent.outcome = () => TaskState.RUNNING
      await p.deploy(service('db', ['/opt/db:/data'], constrained('n1')))
      const deploy = `deploy: { update_config: { order: ${order} }, placement: { constraints: [node.labels.db==yes] } }`
      await p.deploy(service('db', ['/opt/db:/data'], deploy))
      await p.world.run(300 * SECOND)
      t.match(p.where('db'), [/constraint/, 'n1'])

      const report = agent.report.bind(agent)
      agent.report = (...status) =>
        void p.world.deps.clock.after(40 * SECOND, () => {
          if (writes) p.disk.set('n1 /opt/db', 'directory')
          report(...status)
        })
      await p.world.store.update(tx => {
        const node = tx.resolve('node', 'n2')
        const annotations = { labels: { db: 'yes' } }
        tx.update('node', { ...node, spec: make(v1.NodeSpec, { ...node.spec, annotations }) })
      })
      await p.world.run(55 * SECOND)

      if (writes) t.match(p.where('db').join(), 'is on node n1, which the placement constraints')
      else t.same(p.where('db'), ['n2'])
    })

for (const writes of [true, false])
  t.test(`a check for another service releases no successor (last write: ${writes})`, async t => {
    const p = await aPathWorld(t, { 'n1 /opt/db': 'empty' })
    const agent = p.world.agent('n1')
    agent.outcome = () => TaskState.RUNNING
    await p.deploy(service('db', ['/opt/db:/data'], constrained('n1')))
    const deploy = 'deploy: { placement: { constraints: [node.labels.db==yes] } }'
    const db = service('db', ['/opt/db:/data'], deploy)
    await p.deploy(db)
    await p.world.run(20 * SECOND)
    await p.deploy(db + service('reader', ['/opt/db:/data:ro'], constrained('n1')))
    t.same(p.where('reader'), ['n1'])

    const report = agent.report.bind(agent)
    agent.report = (...status) =>
      void p.world.deps.clock.after(3 * SECOND, () => {
        if (writes) p.disk.set('n1 /opt/db', 'directory')
        report(...status)
      })
    await p.world.store.update(tx => {
      const node = tx.resolve('node', 'n2')
      const annotations = { labels: { db: 'yes' } }
      tx.update('node', { ...node, spec: make(v1.NodeSpec, { ...node.spec, annotations }) })
    })
    await p.world.run(15 * SECOND)

    if (writes) t.match(p.where('db').join(), 'is on node n1, which the placement constraints')
    else t.same(p.where('db'), ['n2'])
  })

t.test('no replica leaves an empty directory that another one can still write to', async t => {
  const p = await aPathWorld(t, { 'n1 /opt/db': 'empty' })
  p.world.agent('n1').outcome = () => TaskState.RUNNING
  const on = (node: string, replicas: number) =>
    service(
      'db',
      ['/opt/db:/data'],
      `deploy: { replicas: ${replicas}, placement: { constraints: [node.hostname==${node}] } }`,
    )
  await p.deploy(on('n1', 2))
  await p.deploy(on('n2', 3))
  await p.world.run(20 * SECOND)
  t.same(
    p.where('db').filter(each => /^n\d$/.test(each)),
    ['n1', 'n1'],
  )
  t.match(p.where('db').join(), 'other replicas can still write to path /opt/db on n1')
  for (const replicas of [0, 2]) await p.deploy(on('n2', replicas))
  await p.world.run(20 * SECOND)
  t.same(p.where('db'), ['n2', 'n2'])
})
