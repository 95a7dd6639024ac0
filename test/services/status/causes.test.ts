// Goal: one cause is one line, and a problem with a cause of its own keeps its line.
// Method: fold the problems of hand-built objects, or of the leader's loops in virtual time.
import t from 'tap'
import { command } from '../../../cli/commands/cluster/status.ts'
import { conditionsOf } from '../../../manager/alerts/conditions.ts'
import { make } from '../../../proto/codec.ts'
import { DependencyCondition, NodeState, type Problem, v1 } from '../../../proto/index.ts'
import { problemLines } from '../../../services/status/lines.ts'
import { aSpec } from '../../manager/api/fixture.ts'
import { aLinkedStack, web } from '../../manager/git/fixture.ts'
import { aNode, aService, aTaskSpec, aWorld } from '../../manager/world.ts'
import { frozen, problemsIn } from './support.ts'

const linesOf = (problems: readonly Problem[]): readonly string[] =>
  problemLines(problems)
    .map(({ code, name, effects }) =>
      [code, name, ...effects.map(each => each.name).toSorted()].join(' '),
    )
    .toSorted()

t.test('a lost node explains its services and their routes, but not a later mistake', async t => {
  const w = await aWorld(t, ['n1', 'n2'])
  const on = (id: string) =>
    make(v1.TaskSpec, aTaskSpec({ placement: { constraints: [`node.id==${id}`] } }))
  await w.store.update(tx => {
    const node = tx.resolve('node', 'n1')
    const description = make(v1.NodeDescription, { ...node.description, proxy: { running: true } })
    tx.update('node', { ...node, description })
  })
  await w.create(
    aService('web', { task: on('n2'), routes: [{ host: 'web.test', path: '/', port: 80 }] }),
  )
  const db = await w.create(aService('db', { task: on('n2') }))
  await w.run(5_000)
  w.agent('n2').cut()
  await w.run(60_000)
  const problems = await problemsIn(w)
  t.same(linesOf(problems), ['node-down n2 db web web.test'])
  t.same(linesOf(problems.filter(({ kind }) => kind !== 'node')), [
    'tasks-pending db',
    'tasks-pending web web.test',
  ])
  await w.update(db.id, () => ({ task: on('typo') }))
  await w.run(30_000)
  t.same(linesOf(await problemsIn(w)), ['node-down n2 web web.test', 'tasks-pending db'])
})

t.test('a crash explains the failed commit and the services that wait for it', async t => {
  const s = await aLinkedStack(t)
  const worker = aSpec('shop_worker', {
    rollout: {
      dependsOn: [{ service: 'shop_web', condition: DependencyCondition.DEPENDENCY_COMPLETED }],
    },
  })
  await s.push('c1', [web('bad'), worker], 0)
  await s.link()
  await s.run(90_000)
  t.same(linesOf(await problemsIn(s.w)), ['crash-loop shop_web shop shop_worker'])
})

t.test('services that share an image share its line and its alert', async t => {
  const service = Object.entries({ a: 'app', b: 'app', c: 'other' }).map(([name, image]) =>
    aService(
      name,
      { replicated: { replicas: 0 } },
      { owner: 'shop', contentProblem: `no ready node has ${image}` },
    ),
  )
  const problems = await problemsIn(await frozen({ service }))
  t.same(linesOf(problems), ['content-copies-missing a b', 'content-copies-missing c'])
  t.same(
    conditionsOf(problems, []).map(({ item }) => [item.name, ...item.affected]),
    [['a', 'b'], ['c']],
  )
})

t.test('a line has the highest severity of its effects', async t => {
  const node = [aNode('n1', { status: { state: NodeState.SUSPECT } })]
  const volume = [make(v1.Volume, { id: 'v', copies: [{ nodeId: 'n1' }], backup: { late: true } })]
  t.match(problemLines(await problemsIn(await frozen({ node, volume }))), {
    length: 1,
    0: { code: 'node-unresponsive', severity: 'critical' },
  })
})

t.test('skein status prints one line for a cause, and its JSON lists every problem', async t => {
  const problems = [
    { code: 'crash-loop', kind: 'service', id: 's', name: 'web', message: 'has failed' },
    { code: 'route-failing', kind: 'route', id: 'r', name: 'web.test', cause: 'crash-loop/s' },
  ]
  const control = { listProblems: async () => make(v1.ListProblemsResponse, { problems }) }
  let text = ''
  const stdout = { write: (more: string) => (text += more) }
  const status = (...args: string[]) =>
    command({ connect: async () => ({ control }), stdout } as never).parseAsync(args, {
      from: 'user',
    })
  await t.rejects(status(), /found 1 problem$/)
  t.match(text, /service web +has failed\n +also affects: web\.test\n +next:\s*$/)
  await t.rejects(status('--format', 'json'), /found 2 problems/)
  t.match(text, /"route-failing"/)
})
