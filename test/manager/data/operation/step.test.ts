// Goal: a data operation gives up only when it has to, and adds no step to the tasks' downtime.
// Method: call nextStep() with operations whose members are in the given states.
import t from 'tap'
import {
  type DataOperation,
  NO_PROGRESS,
  type OperationMember,
} from '../../../../manager/data/operation/operation.ts'
import { POLICIES } from '../../../../manager/data/operation/policy.ts'
import { type ObservedMember, nextStep } from '../../../../manager/data/operation/step.ts'
import { make } from '../../../../proto/codec.ts'
import { TaskState, v1 } from '../../../../proto/index.ts'

const HOUR_MS = 3_600_000
const STOPPING_TASK = make(v1.Task, { desiredState: TaskState.SHUTDOWN })

function aMember(id: string, state: Partial<ObservedMember> = {}, isInUse = false): ObservedMember {
  const member = { id, users: isInUse ? [STOPPING_TASK] : [] } as unknown as OperationMember
  return { ...NO_PROGRESS, isRunning: false, member, ...state }
}

/** Returns the write, followed by the requests. */
function decide(fields: Partial<DataOperation>, ...states: ObservedMember[]): readonly string[] {
  const operation = { isHeld: true, obstacle: '', reportedWait: '', ...fields } as DataOperation
  const { write, requests = [] } = nextStep(operation, states, HOUR_MS)
  return [...(write ? [write.do] : []), ...requests.map(each => `${each.do} ${each.member.id}`)]
}

t.test('an old failure does not abort a retry that is under way', async t => {
  const failure = { message: 'the node stopped responding', isTransient: true, sinceMs: 0 }
  for (const policy of [POLICIES.move, POLICIES.restore]) {
    const staging = { policy, phase: 'staging' } as const
    t.strictSame(decide(staging, aMember('a', { failure, isRunning: true })), ['stage a'])
    t.strictSame(decide(staging, aMember('a', { failure })), ['abort'])
  }
})

t.test('only a move swaps one volume while the tasks of another are stopping', async t => {
  const members = [aMember('a'), aMember('b', {}, true)]
  t.strictSame(decide({ policy: POLICIES.move, phase: 'stopping' }, ...members), ['swap a'])
  t.strictSame(decide({ policy: POLICIES.restore, phase: 'stopping' }, ...members), [])
})

t.test('a move writes nothing between the stop and the commit', async t => {
  const move = { policy: POLICIES.move, phase: 'stopping' } as const
  const done = aMember('a', { isDone: true })
  t.strictSame(decide(move, aMember('a'), aMember('b')), ['swap a', 'swap b'])
  t.strictSame(decide(move, done, aMember('b')), ['swap b'])
  t.strictSame(decide(move, done, aMember('b', { isDone: true })), ['commit'])
})

t.test('a rollback stores the beginning of its swap, and outlasts any failure', async t => {
  const policy = POLICIES.rollback
  const reportedWait = 'waiting for db.1 to stop'
  t.strictSame(decide({ policy, phase: 'stopping', reportedWait }, aMember('a')), ['begin swap'])
  const failed = aMember('a', { failure: { message: 'disk full', isTransient: false, sinceMs: 0 } })
  t.strictSame(decide({ policy, phase: 'swapping' }, failed), ['report', 'swap a'])
  t.strictSame(decide({ policy, phase: 'undoing' }, failed), ['report', 'undo a'])
})
