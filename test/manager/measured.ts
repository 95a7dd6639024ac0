// Lets a World's agents measure usage with the real recorder, and report it in heartbeats.
import { SAMPLE_MS } from '../../agent/usage/time-series.ts'
import { UsageRecorder } from '../../agent/usage/usage.ts'
import { make } from '../../proto/codec.ts'
import { type Task, TaskState, v1 } from '../../proto/index.ts'
import { observedState } from '../../services/task/task.ts'
import { type FakeUsage, fakeKernel } from '../support/fake-kernel.ts'
import type { World } from './world.ts'

export interface Measuring {
  task(task: Task): FakeUsage
  outside?(nodeId: string): FakeUsage
  /** By default, every node has its own kernel. */
  readonly bootId?: string
}

export function measure(w: World, nodeIds: readonly string[], usage: Measuring): void {
  for (const nodeId of nodeIds) {
    const running = (): readonly Task[] =>
      w.store
        .view(tx => tx.tasksOnNode(nodeId))
        .filter(task => observedState(task) === TaskState.RUNNING)
    const recorder = new UsageRecorder({
      clock: w.clock,
      nodeId,
      files: fakeKernel(w.clock, {
        bootId: usage.bootId ?? nodeId,
        containers: () => new Map(running().map(task => [task.id, usage.task(task)])),
        outside: () => usage.outside?.(nodeId) ?? { memoryBytes: 0 },
      }),
      device: () => '',
      disks: () => [],
      tasks: () =>
        running().map(task => ({
          ...task,
          status: make(v1.TaskStatus, { container: { pid: 1, containerId: task.id } }),
        })),
    })
    let session: unknown
    const tick = async (): Promise<void> => {
      await recorder.sample()
      const agent = w.agent(nodeId)
      const load = recorder.load.take(agent !== session)
      session = agent
      if (load) agent.send({ heartbeat: { sequence: 1, load } })
      w.clock.after(SAMPLE_MS, () => void tick())
    }
    void tick()
  }
}
