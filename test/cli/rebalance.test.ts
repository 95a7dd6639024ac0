// Goal: `rebalance` previews which tasks would move and why, respects the limit on moves, waits for
// the moves to finish, and reports tasks that did not move.
// Method: run the command against the real control API, and wait in virtual time against in-memory
// managers.
import t from 'tap'
import type { Api } from '../../cli/connection.ts'
import type { CommandContext } from '../../cli/context.ts'
import { Exit } from '../../cli/failure.ts'
import { NodeNameLookup } from '../../cli/model/lookup.ts'
import { moveAll } from '../../cli/rebalance/run.ts'
import { Scope } from '../../cli/scope.ts'
import { make } from '../../proto/codec.ts'
import {
  MountType,
  type RebalanceResponse,
  type Service,
  TaskState,
  v1,
} from '../../proto/index.ts'
import { SimClock } from '../../runtime/clock.ts'
import { StatusError } from '../../runtime/errors.ts'
import { aNode, aService, aTask } from './builders.ts'
import { realControl } from './real-control.ts'

const mounts = [{ type: MountType.VOLUME, source: 'data', target: '/data' }]
const web = aService({ id: 'web', name: 'web', replicas: 4 })
const db = aService({
  id: 'db',
  name: 'db',
  replicas: 2,
  spec: { task: { container: { image: 'db:1', mounts } } },
})

t.test('prints the plan, starts the moves and updates the cluster', async t => {
  const { skein, store } = await realControl(t)
  const running = (service: Service, slot: number) =>
    aTask(service, { id: `${service.id}${slot}`, slot, nodeId: 'n1', state: TaskState.RUNNING })
  await store.update(tx => {
    tx.delete('node', 'm1')
    for (const id of ['n1', 'n2']) tx.create('node', aNode(id))
    for (const service of [web, db]) tx.create('service', service)
    for (const slot of [1, 2, 3, 4]) tx.create('task', running(web, slot))
    for (const slot of [1, 2]) tx.create('task', running(db, slot))
  })
  t.same(await skein('rebalance', '--dry-run'), {
    code: 0,
    stdout:
      'web.4  host-n1 → host-n2: host-n1 has 4 tasks of service web and host-n2 has 0\n' +
      'web.3  host-n1 → host-n2: host-n1 has 3 tasks of service web and host-n2 has 1\n' +
      'db.2   stays on host-n1: only one task at a time may write to data\n',
    stderr: '',
  })
  t.has(JSON.parse((await skein('rebalance', '--dry-run', '--format', 'json')).stdout), {
    Moves: [{ Task: 'web.4', From: 'host-n1', To: 'host-n2' }, { Task: 'web.3' }],
    Staying: [{ Task: 'db.2', Node: 'host-n1' }],
  })
  t.has(JSON.parse((await skein('node', 'drain', '--dry-run', '--format', 'json', 'n1')).stdout), {
    Node: 'host-n1',
    Steps: [{ Task: 'db.1', Action: 'stop-then-move' }, { Task: 'db.2' }, { Action: 'move' }],
  })
  t.match(await skein('rebalance', '--format', 'json'), { code: 125, stderr: /requires --dry-run/ })
  const moving = () => store.view(tx => tx.list('task').filter(task => task.move !== null))
  t.same(moving(), [])
  t.match(await skein('rebalance', '--detach', 'web'), { code: 0, stdout: '' })
  t.match(moving(), [{ slot: 4, move: { nodeId: 'n2', reason: /has 4 tasks/ } }])
  const again = await skein('rebalance', '--dry-run', 'db')
  t.match(again.stdout, /^web\.4 {2}already moving: host-n1 → host-n2: host-n1 has 4/)
  t.match(await skein('rebalance', '-d', '--max-moves', '2'), { code: 0 })
  t.equal(moving().length, 2, 'the limit allows one more move')
  t.match(await skein('rebalance', '--dry-run', 'nope'), {
    code: 1,
    stderr: /service nope not found/,
  })
  t.match(await skein('rebalance', '--max-moves', '0'), { code: 125 })
  t.match(await skein('swarm', 'update', '--rebalance', 'auto', '--rebalance-max-moves', '3'), {
    code: 0,
  })
  t.match(
    store.view(tx => tx.cluster().spec?.rebalance),
    { auto: true, maxMoves: 3 },
  )
})

t.test('a balanced cluster has nothing to move', async t => {
  const { skein } = await realControl(t)
  t.same(await skein('rebalance', '--dry-run'), {
    code: 0,
    stdout: 'nothing to move: the tasks are spread evenly\n',
    stderr: '',
  })
})

const MOVE = { taskId: 't1', name: 'web.4', fromNodeId: 'n1', toNodeId: 'n2', reason: 'crowded' }
const answer = (init: Partial<RebalanceResponse>): RebalanceResponse => ({
  moves: [],
  begun: 0,
  underWay: [],
  staying: [],
  ...init,
})

/** Runs the wait loop, returning one response per request. The last response repeats forever. */
async function rebalance(
  answers: readonly (RebalanceResponse | StatusError)[],
  options: { readonly givenUp?: string; readonly interruptAfter?: number } = {},
) {
  const clock = new SimClock()
  const interrupt = new AbortController()
  const said: string[] = []
  let asked = 0
  const control = {
    rebalance: async () => {
      const next = answers[Math.min(asked++, answers.length - 1)]
      if (asked === options.interruptAfter) interrupt.abort()
      if (next instanceof StatusError) throw next
      return next
    },
    getTask: async () => {
      if (options.givenUp === undefined) throw new StatusError('NotFound', 'task t1 not found')
      const move = { nodeId: 'n2', givenUp: options.givenUp }
      return { task: make(v1.Task, { id: 't1', move }) }
    },
  }
  const scope = new Scope(clock, interrupt.signal)
  const context = { clock, scope, interrupt: interrupt.signal } as unknown as CommandContext
  const display = { show: () => undefined, print: (text: string) => said.push(text), end: () => {} }
  let result: { error: unknown } | undefined
  void moveAll(
    context,
    { control } as unknown as Api,
    display,
    { dryRun: false, maxMoves: 0, services: [] },
    new NodeNameLookup(['n1', 'n2'].map(id => aNode(id))),
    { isDetached: false, timeoutMs: undefined },
  ).then(
    () => (result = { error: undefined }),
    (error: unknown) => (result = { error }),
  )
  for (let i = 0; i < 20_000 && result === undefined; i++) {
    await new Promise(resolve => setImmediate(resolve))
    if (result === undefined) clock.advance(100)
  }
  return { said, asked, ...result }
}

t.test('repeats the request until no tasks are moving, even across a leader change', async t => {
  const done = await rebalance([
    answer({ moves: [MOVE], begun: 1 }),
    new StatusError('Unavailable', 'no leader'),
    answer({ underWay: [MOVE] }),
    answer({}),
  ])
  t.equal(done.error, undefined)
  t.equal(done.asked, 4)
  t.same(done.said, ['web.4  host-n1 → host-n2: crowded'])
})

t.test('uses distinct exit codes for tasks that did not move, a timeout, and Ctrl-C', async t => {
  const first = answer({ moves: [MOVE], begun: 1 })
  const stayed = await rebalance([first, answer({})], { givenUp: 'its successor failed' })
  t.match(stayed.error, {
    exit: Exit.FAILED,
    why: ['web.4 stays on host-n1: its successor failed'],
  })
  const slow = await rebalance([first, answer({ underWay: [MOVE] })])
  t.match(slow.error, {
    exit: Exit.TIMEOUT,
    message: 'timed out: moves in progress will finish, but no new moves will start',
  })
  const stopped = await rebalance([first, answer({ underWay: [MOVE] })], { interruptAfter: 2 })
  t.match(stopped.error, { exit: Exit.INTERRUPTED })
})
