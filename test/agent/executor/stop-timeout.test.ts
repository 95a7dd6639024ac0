// Goal: the agent does not kill a container before the engine's own stop timeout has passed.
// Method: stop a container on an engine whose `default-stop-timeout` is two minutes.
import t from 'tap'
import { EngineAdapter, graceMsOf } from '../../../agent/executor/docker/adapter.ts'
import type { Engine, EngineApiRequest } from '../../../agent/executor/docker/engine.ts'
import { SimClock } from '../../../runtime/clock.ts'
import { StatusError } from '../../../runtime/errors.ts'

const STOP_MS = 120_000

for (const [StopTimeout, expected] of [
  [undefined, ['stop container']],
  [-1, ['stop container']],
  // The engine should have killed this container long before.
  [10, ['stop container', 'kill container']],
] as const)
  t.test(`a slow stop with StopTimeout ${StopTimeout}`, async t => {
    const calls: string[] = []
    const call = async ({ operation, timeoutMs = Infinity }: EngineApiRequest): Promise<void> => {
      calls.push(operation)
      if (timeoutMs < STOP_MS) throw new StatusError('DeadlineExceeded', 'timed out')
    }
    const adapter = new EngineAdapter({ call } as unknown as Engine, new SimClock())
    await adapter.stop('c1', graceMsOf({ Config: { StopTimeout } } as never))
    t.same(calls, expected)
  })
