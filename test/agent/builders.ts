import { make } from '../../proto/codec.ts'
import { type Assignments, type Task, TaskState, v1 } from '../../proto/index.ts'
import type { NetworkState, NodeNetworks } from '../../agent/network/types.ts'
import type { SimClock } from '../../runtime/clock.ts'
import { StatusError } from '../../runtime/errors.ts'

type TaskInit = Parameters<typeof make<typeof v1.Task>>[1]

/** A task of service web, assigned to node n1, with the desired state RUNNING. */
export function aTask(init: TaskInit = {}): Task {
  return make(v1.Task, {
    id: 't1',
    serviceId: 's1',
    serviceName: 'web',
    slot: 1,
    nodeId: 'n1',
    desiredState: TaskState.RUNNING,
    status: { state: TaskState.ASSIGNED },
    spec: { container: { image: 'app:1' } },
    ...init,
  })
}

export function anAssignment(assignments: Partial<Assignments>): Assignments {
  return { ...make(v1.Assignments, {}), ...assignments }
}

/** A fake network layer that records each state and applies it immediately. */
export class FakeNetworks implements NodeNetworks {
  readonly states: NetworkState[] = []
  revision = 0
  /** Whether update() applies a state immediately. */
  instant = true

  update(state: NetworkState): void {
    this.states.push(state)
    if (this.instant) this.revision = state.revision
  }

  async prepare(): ReturnType<NodeNetworks['prepare']> {
    return { attachments: [], dns: [], resolvConf: undefined }
  }

  async started(): Promise<void> {}

  observed(): void {}

  async settled(): Promise<void> {}

  lastingProblems(): readonly never[] {
    return []
  }

  encryptionSteps(): Record<string, never> {
    return {}
  }

  applied(): { readonly revision: number; readonly problems: readonly string[] } {
    return { revision: this.revision, problems: [] }
  }

  async answer(): ReturnType<NodeNetworks['answer']> {
    throw new StatusError('Unavailable', 'this network half has no kernel to look at')
  }

  async stop(): Promise<void> {}
}

/**
 * Flushes pending promises, then advances the clock in small steps, flushing again after each step.
 */
export async function advance(clock: SimClock, ms: number, stepMs = 10): Promise<void> {
  await settle()
  for (let passed = 0; passed < ms; passed += stepMs) {
    clock.advance(Math.min(stepMs, ms - passed))
    await settle()
  }
}

export async function settle(): Promise<void> {
  for (let turn = 0; turn < 3; turn++) await new Promise(resolve => setImmediate(resolve))
}
