// Goal: managers change a standalone container only when it no longer exists, or when its node is
// lost and its restart policy applies.
// Method: check the decision for each situation.
import t from 'tap'
import {
  decideContainer,
  CREATE_ERROR_RETENTION_MS,
  RETRY_MS,
  type ContainerReconcileInput,
  taskOf,
  ENGINE_WAIT_MS,
} from '../../../../manager/workloads/containers/reconcile.ts'
import { make } from '../../../../proto/codec.ts'
import { NodeState, type Task, TaskState, v1 } from '../../../../proto/index.ts'
import { aNode } from '../../api/fixture.ts'

const NOW = 1_000_000
const nodes = (state: NodeState) =>
  new Map([
    ['n1', aNode('n1', { state })],
    ['n2', aNode('n2')],
  ])
const workload = (restartPolicy: string, formerIds: string[] = []) =>
  make(v1.StandaloneContainer, {
    id: 'w',
    spec: { annotations: { name: 'box' }, restartPolicy, task: { container: { image: 'x' } } },
    taskId: 't1',
    formerIds,
  })
const task = (state: TaskState, engine: string, init: Partial<Task> = {}): Task => ({
  ...make(v1.Task, {
    id: 't1',
    nodeId: 'n1',
    status: {
      state,
      runningAtMs: state === TaskState.RUNNING ? 1 : 0,
      appliedAtMs: NOW,
      container: { containerId: 'c1', state: engine },
    },
  }),
  ...init,
})

t.test('an existing container is left alone in every state', async t => {
  for (const engine of ['created', 'running', 'paused', 'exited', 'dead'])
    t.same(
      decideContainer({
        container: workload('always'),
        task: task(TaskState.RUNNING, engine),
        nodes: nodes(NodeState.NODE_READY),
        nowMs: NOW,
      }),
      { do: 'keep' },
      engine,
    )
})

t.test(
  'a running container on a lost node is recreated elsewhere if its restart policy allows',
  async t => {
    const cases: readonly (readonly [string, string, 'keep' | 'move'])[] = [
      ['always', 'running', 'move'],
      ['unless-stopped', 'restarting', 'move'],
      ['on-failure:3', 'paused', 'move'],
      ['always', 'exited', 'keep'],
      ['always', 'created', 'keep'],
      ['no', 'running', 'keep'],
      ['', 'running', 'keep'],
    ]
    for (const [policy, engine, verdict] of cases) {
      const at = { container: workload(policy), task: task(TaskState.RUNNING, engine), nowMs: NOW }
      t.equal(
        decideContainer({ ...at, nodes: nodes(NodeState.DOWN) }).do,
        verdict,
        `${policy} ${engine}`,
      )
      t.equal(
        decideContainer({ ...at, nodes: nodes(NodeState.SUSPECT) }).do,
        'keep',
        'the node is only suspect',
      )
    }
    const away = { task: task(TaskState.RUNNING, 'running'), nodes: nodes(NodeState.DOWN) }
    const verdict = decideContainer({
      ...away,
      container: workload('always'),
      hasData: true,
      nowMs: NOW,
    })
    t.equal(verdict.do, 'keep', 'it waits for its data')
    const bound = task(TaskState.RUNNING, 'running')
    const here = make(v1.TaskSpec, { placement: { constraints: ['node.id==n1'] } })
    t.equal(
      decideContainer({
        container: workload('always'),
        task: { ...bound, spec: here },
        nodes: nodes(NodeState.DOWN),
        nowMs: NOW,
      }).do,
      'keep',
      'bound to its data',
    )
  },
)

t.test(
  'a container that is gone from its node is deleted; a failed one keeps its reason for some time',
  async t => {
    const at = { nodes: nodes(NodeState.NODE_READY), nowMs: NOW }
    const removed = task(TaskState.FAILED, 'running')
    const ran = { ...removed, status: removed.status && { ...removed.status, runningAtMs: 5 } }
    t.same(decideContainer({ ...at, container: workload('always'), task: ran }), { do: 'forget' })
    t.same(decideContainer({ ...at, container: workload('no'), task: undefined }), { do: 'forget' })
    const refused = task(TaskState.REJECTED, '')
    t.same(decideContainer({ ...at, container: workload('no'), task: refused }), {
      do: 'keep',
      dueAtMs: NOW + CREATE_ERROR_RETENTION_MS,
    })
    const later = { ...at, nowMs: NOW + CREATE_ERROR_RETENTION_MS }
    t.same(decideContainer({ ...later, container: workload('no'), task: refused }), {
      do: 'forget',
    })
    t.same(decideContainer({ ...later, container: workload('always', ['c0']), task: refused }), {
      do: 'move',
    })
    t.ok(RETRY_MS < CREATE_ERROR_RETENTION_MS)
  },
)

t.test("the replacement task keeps the container's name and addresses, and is started", async t => {
  const networks = [
    { networkId: 'net', address: '10.0.0.7', mac: 'm', aliases: [], ipv6Address: '' },
  ]
  const before = task(TaskState.RUNNING, 'running', { networks })
  const next = taskOf(workload('always'), 't2', 5, before)
  t.match(next, { serviceName: 'box', containerWorkloadId: 'w', networks, engine: { start: true } })
  t.equal(
    taskOf(workload('always'), 't1', 1).engine?.start,
    false,
    'the user starts the first task',
  )
  const stopped = task(TaskState.RUNNING, 'exited')
  t.equal(taskOf(workload('always'), 't2', 5, stopped).engine?.start, false, 'it did not run')
})

t.test('a container of a removed node moves if it can, and is deleted if it never can', async t => {
  const others = (state: NodeState) => new Map([['n2', aNode('n2', { state })]])
  const placed = (constraint: string) => ({
    spec: make(v1.TaskSpec, { placement: { constraints: [constraint] } }),
  })
  // `node rm` orphans the tasks a moment after it deletes the node.
  for (const state of [TaskState.RUNNING, TaskState.ORPHANED]) {
    const at = {
      container: workload('always'),
      task: task(state, 'running'),
      nodes: others(NodeState.NODE_READY),
      nowMs: NOW,
    }
    t.same(
      decideContainer({ ...at, hasData: true, isRestorable: true }),
      { do: 'move' },
      'awaits a restore',
    )
    const verdict = (change: Partial<ContainerReconcileInput>) =>
      decideContainer({ ...at, ...change }).do
    t.equal(verdict({}), 'move')
    t.equal(verdict({ container: workload('no') }), 'forget', 'no restart policy')
    t.equal(verdict({ task: task(state, 'exited') }), 'forget', 'stopped')
    t.equal(verdict({ hasData: true }), 'forget', 'its volume was on the node')
    t.equal(verdict({ task: task(state, 'running', placed('node.id==n1')) }), 'forget', 'pinned')
    t.equal(verdict({ nodes: others(NodeState.UNKNOWN) }), 'keep', 'after an election')
    const labelled = task(state, 'running', placed('node.labels.disk==ssd'))
    t.equal(verdict({ task: labelled }), 'keep', 'a matching node may join')
  }
})

t.test('restarts a container that was stopped because its volume lease expired', async t => {
  const ended = task(TaskState.SHUTDOWN, '', { desiredState: TaskState.RUNNING })
  const status = make(v1.TaskStatus, { ...ended.status, runningAtMs: 1, error: 'no contact' })
  const fenced = { ...ended, status }
  const verdict = (policy: string, task: Task): string =>
    decideContainer({
      container: workload(policy),
      task,
      nodes: nodes(NodeState.NODE_READY),
      nowMs: NOW,
    }).do
  t.equal(verdict('always', fenced), 'move')
  t.equal(taskOf(workload('always'), 't2', 2, fenced).engine?.start, true)
  const spec = make(v1.TaskSpec, { container: { labels: { 'io.skein.exclusive': 'db' } } })
  t.equal(verdict('always', { ...fenced, spec }), 'move', 'exclusive')
  t.equal(taskOf(workload('always'), 't2', 2, { ...fenced, spec }).engine?.start, true)
  t.equal(verdict('no', fenced), 'forget')
  t.equal(verdict('always', { ...fenced, status: { ...status, error: '' } }), 'forget', 'removed')
})

t.test('a container that died with its engine is recreated unless the engine returns', async t => {
  const exited = task(TaskState.RUNNING, 'exited')
  const died = { ...exited, status: exited.status && { ...exited.status, reason: 'engine-down' } }
  const description = { problems: [{ part: 'engine' }] }
  const home = make(v1.Node, { id: 'n1', description, status: { state: NodeState.UNABLE } })
  const dueAtMs = NOW + ENGINE_WAIT_MS
  const at = {
    container: workload('always'),
    task: died,
    nodes: nodes(NodeState.UNABLE).set('n1', home),
    nowMs: dueAtMs,
  }
  t.same(decideContainer({ ...at, nowMs: NOW }), { do: 'keep', dueAtMs })
  t.same(decideContainer(at), { do: 'move' })
  t.equal(taskOf(at.container, 't2', 2, died).engine?.start, true)
  t.same(decideContainer({ ...at, hasData: true }), { do: 'keep' })
  t.same(decideContainer({ ...at, task: exited }), { do: 'keep' }, 'stopped by the user')
  t.same(decideContainer({ ...at, nodes: nodes(NodeState.NODE_READY) }), { do: 'keep' })
})
