// Goal: without the engine, a task is reported as ended only if it cannot still be writing.
// Method: use in-memory /proc files, and call the pure decision function.
import t from 'tap'
import { KernelExits } from '../../agent/executor/docker/kernel-exits.ts'
import { Processes } from '../../agent/executor/docker/processes.ts'
import { ABSENT } from '../../agent/executor/types.ts'
import type { TaskManager } from '../../agent/task/task-manager.ts'
import { hasVanishedContainer, statusWithoutEngine } from '../../agent/task/without-engine.ts'
import { type Task, TaskState } from '../../proto/index.ts'
import { MemoryFs } from '../../runtime/fs.ts'
import { EXCLUSIVE_LABEL } from '../../services/data/fencing.ts'
import { aTask } from './builders.ts'

t.test('a container is gone only if the kernel proves it', async t => {
  const fs = new MemoryFs()
  const files = new Map([['/proc/self/cgroup', '0::/']])
  const agent = (namespace: string): KernelExits => {
    const kernelFiles = { read: (path: string) => files.get(path), link: () => namespace }
    return new KernelExits({
      fs,
      kernelFiles,
      processes: new Processes(kernelFiles),
      stateDir: '/s',
    })
  }
  const container = { containerId: 'c1', pid: 7 }
  await fs.write('/proc/8', '')
  t.equal(await agent('a').isGone(container), false, 'processes have never been visible')
  await agent('a').recordVisibility()
  t.equal(await agent('a').isGone(container), true, 'after a restart of the agent')
  t.equal(await agent('b').isGone(container), false, 'in another PID namespace')
  const stat = (state: string, threads: number): string =>
    `8 (a) ${state} ${'0 '.repeat(16)}${threads} 0`
  files.set('/proc/8/cgroup', '0::/docker/c1').set('/proc/8/stat', stat('S', 1))
  t.equal(await agent('a').isGone(container), false, 'the container has another process')
  files.set('/proc/8/stat', stat('Z', 2))
  t.equal(await agent('a').isGone(container), false, 'only the main thread has exited')
  files.set('/proc/8/stat', stat('Z', 1))
  t.equal(await agent('a').isGone(container), true)
  files.clear()
  t.equal(await agent('a').isGone(container), false, '/proc cannot be read')
})

const statusOf = (task: Task, isGone: boolean, isRestored = false) =>
  statusWithoutEngine({ task, seen: ABSENT, isRestored }, isGone)

t.test('a task that may have been started is not reported as stopped', async t => {
  const stopping = (state: TaskState): Task =>
    aTask({ desiredState: TaskState.SHUTDOWN, status: { state } })
  t.equal(statusOf(stopping(TaskState.READY), false)?.state, TaskState.SHUTDOWN)
  t.equal(statusOf(stopping(TaskState.READY), false, true), undefined)
  t.equal(statusOf(stopping(TaskState.STARTING), false), undefined)
})

t.test('a standalone container is shown as exited, and keeps its exclusive volume', async t => {
  const box = (desiredState: TaskState, exclusive = ''): Task =>
    aTask({
      containerWorkloadId: 'w',
      desiredState,
      engine: { restartPolicy: 'always' },
      spec: { container: { labels: { [EXCLUSIVE_LABEL]: exclusive } } },
      status: { state: TaskState.RUNNING, container: { state: 'running', pid: 7 } },
    })
  const exited = { state: TaskState.RUNNING, container: { state: 'exited', pid: 0 } }
  t.has(statusOf(box(TaskState.RUNNING), true), exited)
  t.equal(statusOf(box(TaskState.REMOVE), true)?.state, TaskState.SHUTDOWN)
  t.has(statusOf(box(TaskState.REMOVE, 'db'), true), exited)
})

t.test('a job that exits without the engine is not failed, so that it is not repeated', async t => {
  const statusOfJob = (status: object) => {
    const task = aTask({ desiredState: TaskState.COMPLETE, status })
    return statusWithoutEngine({ task, seen: ABSENT, isRestored: false, worksOn: true }, true)
  }
  const running = { state: TaskState.RUNNING }
  t.match(statusOfJob(running), { ...running, error: /exit code unknown/ })
  t.equal(statusOfJob({ ...running, reason: 'engine-down' }), undefined, 'is reported once')
})

t.test("the managers' record stands in for one that a power cut has lost", async t => {
  const task = aTask({ status: { state: TaskState.ACCEPTED } })
  const reported = aTask({ status: { container: { containerId: 'c1', pid: 7 } } }).status?.container
  const manager = { task, seen: ABSENT } as TaskManager
  const executor = { isGone: async () => true }
  t.notOk(await hasVanishedContainer(executor, [{ manager, isRestored: true }]))
  t.ok(
    await hasVanishedContainer(executor, [
      { manager, isRestored: true, reported: reported ?? undefined },
    ]),
  )
})

t.test('an exit is not reported with an earlier state than the managers have', async t => {
  const reported = aTask({ status: { container: { pid: 7 } } }).status?.container ?? undefined
  const restored = { seen: ABSENT, isRestored: true, reported }
  const status = { state: TaskState.PREPARING }
  const job = aTask({ desiredState: TaskState.COMPLETE, status })
  const standalone = aTask({ containerWorkloadId: 'w', engine: {}, status })
  const exited = { state: TaskState.RUNNING, reason: 'engine-down' }
  t.has(statusWithoutEngine({ ...restored, task: job, worksOn: true }, true), exited)
  t.has(statusWithoutEngine({ ...restored, task: standalone }, true), exited)
})
