// Goal: a busy loop coalesces triggers into one iteration, and an idle loop handles them without
// delay.
// Method: run a loop whose iterations take a given time, on a simulated clock.
import t from 'tap'
import { SimClock, sleep } from '../../runtime/clock.ts'
import { silentLog } from '../../runtime/log.ts'
import { Loop, type LoopOptions } from '../../runtime/loop.ts'
import { seededRandom } from '../../runtime/random.ts'

/** Returns the start time of each iteration when the loop is triggered every 5 ms for 100 ms. */
async function begins(
  passMs: number,
  options: Partial<LoopOptions> = {},
  inPass?: (loop: Loop) => void,
): Promise<readonly number[]> {
  const clock = new SimClock(0)
  const times: number[] = []
  const loop: Loop = new Loop({
    name: 'busy',
    clock,
    random: seededRandom(1),
    log: silentLog,
    rest: { share: 1, maxMs: 30, fromMs: 10 },
    pass: async () => {
      times.push(clock.monotonic())
      inPass?.(loop)
      await sleep(clock, passMs)
    },
    ...options,
  })
  for (let ms = 0; ms < 100; ms++) {
    clock.advance(ms === 0 ? 0 : 1)
    if (ms % 5 === 0) loop.trigger()
    // Let the callbacks that follow an iteration run before the clock advances again.
    await new Promise(setImmediate)
  }
  return times
}

t.test('after a long pass the loop pauses for the same duration, up to a limit', async t => {
  t.same(await begins(20), [0, 40, 80])
  t.same(await begins(40), [0, 70])
})

t.test('after a short pass the next one starts immediately', async t => {
  t.same((await begins(4)).slice(0, 3), [0, 5, 10])
})

t.test('a pass that triggers its own loop does not overlap the next one', async t => {
  t.same(await begins(40, {}, loop => loop.trigger()), [0, 70])
})

t.test('a debounced loop waits for a pause in the triggers, up to a limit', async t => {
  t.same(await begins(4, { patience: () => ({ quietMs: 6, maxMs: 30 }) }), [0, 34, 68])
  t.same((await begins(4, { patience: () => ({ quietMs: 2, maxMs: 30 }) })).slice(0, 2), [0, 7])
})

t.test('triggerIn() is measured from the end of the pass and skips the usual pause', async t => {
  t.same(await begins(40, {}, loop => loop.triggerIn(3)), [0, 43, 86])
})

/** Returns the start times of a loop's passes of 7 ms, in the first 3.5 s. */
async function ticks(
  triggersMs: readonly number[],
  options: Partial<LoopOptions>,
  inPass?: (loop: Loop) => void,
): Promise<readonly number[]> {
  const clock = new SimClock(0)
  const times: number[] = []
  const pass = async (): Promise<void> => {
    times.push(clock.monotonic())
    inPass?.(loop)
    await sleep(clock, 7)
  }
  const context = { clock, random: seededRandom(1), log: silentLog }
  const loop: Loop = new Loop({ ...context, name: 'periodic', pass, ...options })
  for (const ms of triggersMs) clock.after(ms, () => loop.trigger())
  while (clock.step(3_500)) await new Promise(setImmediate)
  return times
}

t.test('periodic passes run on ticks, whenever the loop was triggered', async t => {
  t.same(await ticks([130], { tickMs: 1_000 }), [130, 1_000, 2_000, 3_000])
  t.same(await ticks([870, 1_500], { tickMs: 1_000 }), [870, 1_000, 1_500, 2_000, 3_000])
  t.same(await ticks([130], {}, loop => loop.triggerOnTick(1_000)), [130, 1_000, 2_000, 3_000])
})

t.test('a pass that ends just before its tick is not repeated on that tick', async t => {
  t.same(await ticks([991], { tickMs: 1_000 }), [991, 2_000, 3_000])
})
