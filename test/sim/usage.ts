// The usage of a simulated host. Containers differ in size, and their CPU usage is noisy.
import type { AgentDeps } from '../../agent/agent.ts'
import { type FakeUsage, fakeKernel } from '../support/fake-kernel.ts'
import type { Host } from './host.ts'
import type { Timeline } from './time.ts'

const MIB = 2 ** 20

export function simulatedUsage(host: Host, timeline: Timeline): NonNullable<AgentDeps['measure']> {
  const usageOf = (taskId: string): FakeUsage => {
    const kind = Array.from(taskId).reduce((sum, letter) => sum + letter.charCodeAt(0), 0) % 7
    const noise = 1 + Math.sin(timeline.monotonic() / 7_000 + kind)
    return { memoryBytes: 20 * MIB * 2 ** kind, cpus: (kind % 3) * 0.4 * noise }
  }
  const files = fakeKernel(timeline, {
    bootId: host.id,
    containers: () =>
      new Map(
        [...host.engine.containers.values()]
          .filter(({ phase }) => phase === 'running')
          .map(({ id, taskId }) => [id, usageOf(taskId)]),
      ),
    outside: () => ({ memoryBytes: host.number * 150 * MIB, cpus: 0.1 }),
  })
  return { files, device: () => '', disks: () => [] }
}
