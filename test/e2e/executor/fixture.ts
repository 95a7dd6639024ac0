// The agent and tasks shared by all executor checks.
import t from 'tap'
import type { Task } from '../../../proto/index.ts'
import { newId, systemRandom } from '../../../runtime/random.ts'
import { aTask } from '../../agent/builders.ts'
import { RealAgent } from '../../support/real-agent.ts'

t.setTimeout(180_000)

export const IMAGE = 'skein/tools:1'
export const agent = new RealAgent(`${t.testdir({ agent: {} })}/agent`)
export const { docker } = agent

type TaskInit = NonNullable<Parameters<typeof aTask>[0]>
type ContainerInit = NonNullable<NonNullable<TaskInit['spec']>['container']>

export function task(container: ContainerInit, init: TaskInit = {}): Task {
  const id = newId(systemRandom)
  const spec = { container: { image: IMAGE, stopGraceMs: 2_000, ...container }, ...init.spec }
  return aTask({ ...init, id, nodeId: agent.nodeId, serviceName: 'e2e', spec })
}

/** Whether the engine still has the task's container. */
export async function isListed({ id }: Task): Promise<boolean> {
  return (await agent.executor.list()).some(({ taskId }) => taskId === id)
}

/**
 * Polls every 50 ms until the condition is true, for at most 10 s. It does not throw on a timeout,
 * so follow it with an assertion.
 */
export async function eventually(holds: () => Promise<boolean>): Promise<void> {
  for (let attempt = 0; attempt < 200 && !(await holds()); attempt++) {
    await new Promise(resolve => setTimeout(resolve, 50))
  }
}

t.before(async () => {
  await agent.worker.start()
  agent.worker.sessionOpened()
  agent.apply({ complete: true })
})

t.teardown(async () => {
  agent.apply({ complete: true })
  await eventually(async () => (await agent.executor.list()).length === 0)
  await agent.worker.stop()
})
