// Goal: each policy fails a release at its threshold and not before, and reports the right cause.
// Method: pass the same evidence to every policy, and compare the verdicts with a table.
import t from 'tap'
import { make } from '../../../proto/codec.ts'
import { type Task, TaskState, v1 } from '../../../proto/index.ts'
import { releaseCauseDetail, releaseCauseText } from '../../../services/release/cause.ts'
import type {
  ReleaseEvidence,
  SlotEvidence,
  UpdateEvidence,
} from '../../../services/release/evidence.ts'
import { judge } from '../../../services/release/judge.ts'
import { RELEASE_POLICIES } from '../../../services/release/policies.ts'

type PolicyName = keyof typeof RELEASE_POLICIES

const ALL = Object.keys(RELEASE_POLICIES) as readonly PolicyName[]
const COMMANDS = ['attended', 'unattended']

function ended(atMs: number, exitCode = 1): Task {
  const state = exitCode === 0 ? TaskState.COMPLETE : TaskState.FAILED
  const container = { exitCode, lastLogLines: ['no table'] }
  const status = { state, appliedAtMs: atMs, container }
  return make(v1.Task, { id: `t${atMs}`, serviceName: 'web', slot: 1, status })
}

/** Returns the policies by which the release has failed. */
function failing(slot: SlotEvidence, rest: Partial<ReleaseEvidence> = {}): readonly string[] {
  return ALL.filter(name => judge({ slots: [slot], ...rest }, RELEASE_POLICIES[name]))
}

function textOf(name: PolicyName, evidence: ReleaseEvidence): string | undefined {
  const cause = judge(evidence, RELEASE_POLICIES[name])
  return cause && releaseCauseText(cause)
}

const [first, second, third] = [ended(1_000), ended(2_000), ended(3_000)]
const UP_TO_TWO = ['canary', 'update', 'added']

t.test('each policy has its own number of crashes', async t => {
  t.strictSame(failing({}), [])
  t.strictSame(failing({ crashes: [first] }), ['canary'])
  t.strictSame(failing({ crashes: [first, ended(20_999)] }), UP_TO_TWO)
  t.strictSame(failing({ crashes: [first, ended(21_000)] }), [...UP_TO_TWO, 'unchanged'])
  const crashes = [first, second, third]
  t.strictSame(failing({ crashes }), [...UP_TO_TWO, 'converging', ...COMMANDS])
  t.strictSame(failing({ crashes, crashCount: 2 }), UP_TO_TWO, 'they were not consecutive')
  t.strictSame(failing({ crashes, isMigration: true }), [], 'a migration is retried')
  t.strictSame(failing({ crashes: [first, second, ended(3_000, 2)] }), [...UP_TO_TWO, 'converging'])
})

t.test('only a command fails for exits with code 0', async t => {
  t.strictSame(failing({ earlyExits: [ended(1_000, 0)] }), [])
  const earlyExits = [ended(1_000, 0), ended(2_000, 0)]
  t.strictSame(failing({ earlyExits }), COMMANDS)
  t.strictSame(failing({ earlyExits }, { isExcused: () => true }), [])
})

t.test('a watched service that is not restarted fails only if it has crashed', async t => {
  const finished = ended(2_000, 0)
  const passing = (slot: SlotEvidence): readonly string[] =>
    ALL.filter(name => !failing(slot).includes(name))
  t.strictSame(passing({ crashes: [first], abandoned: first }), [])
  t.strictSame(passing({ crashes: [first], abandoned: finished }), ['added'])
  t.strictSame(passing({ abandoned: finished }), ['added', 'unchanged'])
})

t.test('an excuse discards one crash, or all of them if it covers the latest', async t => {
  const last = ended(30_000)
  const excusing = (excused: Task): readonly string[] =>
    failing({ crashes: [first, second, last] }, { isExcused: task => task === excused })
  t.strictSame(excusing(first), ALL)
  t.strictSame(excusing(last), UP_TO_TWO)
  t.strictSame(failing({ crashes: [first, last] }, { isExcused: task => task === first }), [
    'canary',
    'unchanged',
  ])
})

t.test('tasks may wait for a node for as long as the policy allows', async t => {
  const after = (waitedMs: number): readonly string[] =>
    failing({}, { unplaced: { waitedMs, cause: { kind: 'noEligibleNode' } } })
  t.strictSame([14_999, 15_000, 59_999, 60_000].map(after), [
    [],
    ['unattended'],
    ['unattended'],
    ['converging', 'unattended'],
  ])
})

const UPDATE: UpdateEvidence = {
  maxFailureRatio: 0,
  affectedSlots: 6,
  updatedSlots: 6,
  failedStarts: [],
}

function updateText(crashed: number, update: Partial<UpdateEvidence> = {}): string | undefined {
  const slots = Array.from({ length: 6 }, (_, at) => ({ crashes: at < crashed ? [first] : [] }))
  return textOf('update', { slots, update: { ...UPDATE, ...update } })
}

t.test('an update fails if half of its updated slots crash, unless that is tolerated', async t => {
  t.equal(updateText(2), undefined)
  t.equal(
    updateText(3),
    '3 new tasks failed within a minute of starting; the last one exited with code 1',
  )
  t.match(updateText(2, { updatedSlots: 4 }), /^2 new tasks failed/)
  t.equal(updateText(1, { updatedSlots: 1 }), undefined, 'one crash can be chance')
  t.equal(updateText(3, { maxFailureRatio: 0.5 }), undefined)
  t.match(updateText(4, { maxFailureRatio: 0.5 }), /^4 new tasks failed/)
})

t.test('a failed start may be tolerated, unless the task is stuck', async t => {
  t.equal(updateText(0, { failedStarts: [first] }), 'a new task exited with code 1')
  t.equal(updateText(0, { failedStarts: [first], maxFailureRatio: 0.5 }), undefined)
  const stuck = make(v1.Task, { healthOverdue: true, status: { state: TaskState.STARTING } })
  t.equal(
    updateText(0, { failedStarts: [first, stuck], maxFailureRatio: 0.5 }),
    'a new task failed its health check',
  )
})

t.test("only the detailed text quotes the task's output", async t => {
  const slot = { name: 'web.h1', crashes: [first, second, third], crashCount: 7 }
  const cause = judge({ slots: [slot] }, RELEASE_POLICIES.converging)
  t.strictSame(cause && [releaseCauseText(cause), releaseCauseDetail(cause)], [
    'web.h1 failed 7 times in a row',
    'web.h1 failed 7 times in a row: exit 1: no table',
  ])
})
