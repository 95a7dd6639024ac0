// Goal: replacing a task is safe, and ends converged or with a reason that the user can see.
// Method: run the cases of known bugs, and a fixed sample of the rest of space.slow.test.ts.
import t from 'tap'
import { baseCases, interruptionsOf, runCase, violationLines } from './space.ts'

/** Each bug, a case that showed it, and the check that caught it. */
const KNOWN_BUGS = [
  ['a mistyped image stops the only replica', 'one/update/no-image', 'unprepared'],
  ['a mistyped bind source stops the only replica', 'one/update/no-bind-source', 'unprepared'],
  ['a mistyped constraint stops a global service', 'global/update/constraint-typo', 'unprepared'],
  [
    'a new constraint stops tasks together',
    'three-start-first/constraint/sound/new-leader@1',
    'parallelism',
  ],
  ['start-first skips the check for room', 'volume-start-first/update/too-large', 'unprepared'],
  ['start-first runs two writers', 'nfs/update/sound', 'overlap'],
  ['a drain with a slow stop runs two writers', 'nfs/drain/sound', 'overlap'],
  ['drains use up the restart attempts', 'on-failure/four-drains/sound', 'attempts'],
  ['removing a label stops a task abruptly', 'one/label-removed/sound', 'no-withdrawal'],
  ['a scale-down keeps the empty slot', 'volume/scale-down-in-restart/sound', 'data-slot-removed'],
  ['a pending old task blocks an update', 'one-per-node/update/sound', 'stalled'],
  ['start-first loses the spread', 'three-start-first/update/sound', 'spread'],
  ['a broken service evicts for every replica', 'full/eviction/crashes', 'eviction-limit'],
  ['a broken service keeps the room', 'full/eviction/never-healthy', 'room-not-returned'],
  ['a global task is evicted needlessly', 'priority/eviction/sound', 'global-evicted'],
  [
    'drains that discard data ignore the group',
    'group-preferred/two-drains-without-data/sound',
    'group',
  ],
  [
    'two members wait for each other to move',
    'group-preferred/two-drains/sound/crash-peer@1',
    'stalled',
  ],
  [
    'retries hide the wait for a member',
    'group-of-services/update/never-healthy/lose-new@3',
    'unexplained',
  ],
  [
    'the watch ends while a slot returns',
    'exclusive-volume/update/crashes-late/lose-new@5',
    'no-fallback',
  ],
  ['each restart waits for a slow stop', 'worker/update/crashes-late', 'waits-again'],
  ['status hides the wait for a slow stop', 'worker/update/sound', 'silent-wait'],
  ['the watch ends between two crashes', 'slow-restart/update/crashes-late', 'no-fallback'],
  ['a fallback finds its room taken', 'three/shrink/crashes-late', 'no-fallback'],
  ['unequal tasks are placed as equal', 'three/shrink/crashes-late/lose-old@1', 'overcommit'],
] as const
const STRIDE = 47

t.test('known bugs stay fixed', async t => {
  for (const [bug, name, check] of KNOWN_BUGS)
    t.strictSame(violationLines(await runCase(name)), [], `${bug} (${check})`)
})

t.test('a sample of the space, each case with one further event', async t => {
  for (const [index, name] of baseCases().entries()) {
    if (index % STRIDE !== 0) continue
    const base = await runCase(name)
    const names = interruptionsOf(base)
    const interrupted = await runCase(names[index % names.length] ?? name)
    t.strictSame([base, interrupted].flatMap(violationLines), [], interrupted.name)
  }
})
