// Goal: the agent confirms a result only if the container certainly exited by itself.
// Method: give the witness the engine's events, in virtual time.
import { setImmediate } from 'node:timers/promises'
import t from 'tap'
import type { ContainerInspectData } from '../../../agent/executor/docker/adapter.ts'
import {
  ExitWitness,
  hasFinishedWork,
  hasFailedByItself,
} from '../../../agent/executor/docker/exit-witness.ts'
import { make } from '../../../proto/codec.ts'
import { v1 } from '../../../proto/index.ts'
import { SimClock } from '../../../runtime/clock.ts'

/** @param late the events that arrive after the agent has seen the container's state */
async function verdict(
  early: string,
  late = '',
  {
    check = hasFinishedWork,
    unlessCompleted = true,
    ExitCode = 0,
    Test = undefined as string[] | undefined,
  } = {},
): Promise<boolean> {
  const clock = new SimClock()
  const witness = new ExitWitness(clock)
  const emit = (events: string): void => {
    for (const action of events.split(' '))
      if (action === 'reconnect') witness.connected()
      else witness.observed('t1', action)
  }
  emit(early)
  const task = make(v1.Task, {
    id: 't1',
    spec: { restart: { unlessCompleted, unlessFailed: true } },
  })
  const inspect = { State: { Status: 'exited', ExitCode }, Config: { Healthcheck: { Test } } }
  const result = check(witness, task, inspect as ContainerInspectData)
  for (let second = 0; second < 12; second++) {
    clock.advance(1_000)
    await setImmediate()
    if (second === 0) emit(late)
  }
  return result
}

for (const [title, early, late, expected] of [
  ['an exit by itself', 'start die', '', true],
  ['an exit whose event is late', 'start', 'die', true],
  ['an exit while the daemon was stopped', '', 'reconnect start die', true],
  ['docker stop', 'start kill die stop', '', false],
  ['a signal whose event is late', 'start', 'kill die', false],
  ['docker restart', 'start kill die start die', '', false],
  ['docker stop while the daemon was stopped', '', 'reconnect start kill die', false],
  ['a restart of the engine', 'start reconnect', '', false],
  ['a reboot', 'reconnect', '', false],
  ['events that the engine has discarded', 'start reconnect die', '', false],
  ['an exit whose event never arrives', 'start', '', false],
] as const)
  t.test(title, async t => {
    t.equal(await verdict(early, late), expected)
    t.equal(await verdict(early, late, { check: hasFailedByItself, ExitCode: 1 }), expected)
    t.equal(await verdict(early, late, { check: hasFailedByItself }), false)
  })

t.test('only exit code 0 without a health check completes a task that may complete', async t => {
  t.equal(await verdict('start die', '', { Test: ['CMD', 'ping'] }), false)
  t.equal(await verdict('start die', '', { Test: ['NONE'] }), true)
  t.equal(await verdict('start die', '', { ExitCode: 1 }), false)
  t.equal(await verdict('start die', '', { unlessCompleted: false }), false)
})
