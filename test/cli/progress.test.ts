// Goal: progress is redrawn in place on a terminal. Otherwise, a line is printed only when
// something changes.
// Method: capture the output while showing the same progress twice.
import t from 'tap'
import { paint } from '../../cli/output/color.ts'
import { sanitizingSink } from '../../cli/output/sink.ts'
import { canRedraw, displayFor } from '../../cli/output/progress.ts'
import type { CommandContext, ProgressMode } from '../../cli/context.ts'
import type { ConvergenceProgress } from '../../cli/wait/converge.ts'
import type { SlotProgressLine } from '../../cli/wait/lines.ts'
import { SimClock } from '../../runtime/clock.ts'

function shown(progress: ProgressMode, columns = 60): { written: string; context: CommandContext } {
  const out = {
    written: '',
    context: {
      stderr: sanitizingSink({
        write: text => {
          out.written += text.replaceAll(String.fromCodePoint(27), 'ESC')
        },
        isTty: true,
        columns,
        rows: 12,
      }),
      env: {},
      clock: new SimClock(Date.UTC(2026, 0, 1, 0, 0, 0)),
      progress,
      paint: paint(false),
    } as unknown as CommandContext,
  }
  return out
}

function progressOf(lines: readonly SlotProgressLine[], running = 0): ConvergenceProgress {
  return {
    name: 'web',
    running,
    wanted: lines.length,
    note: '',
    lines,
    stuck: undefined,
    outcome: { kind: 'waiting' },
  }
}

const LINE: SlotProgressLine = {
  name: 'web.1',
  text: 'preparing on w1',
  group: 'preparing',
  mark: 'busy',
}

t.test('plain: one line per change', async t => {
  const out = shown('plain')
  const display = displayFor(out.context, false)
  display.show('s', progressOf([LINE]))
  display.show('s', progressOf([LINE]))
  display.show('s', progressOf([{ ...LINE, text: 'running on w1', mark: 'good' }]))
  t.match(
    out.written,
    /^\d\d:\d\d:\d\d web\.1 preparing on w1\n\d\d:\d\d:\d\d web\.1 running on w1\n$/,
  )
})

t.test('plain: a passing state is printed only if it lasts', async t => {
  const out = shown('plain')
  const display = displayFor(out.context, false)
  const passing = (text: string) => progressOf([{ ...LINE, text, isPassing: true }])
  display.show('s', passing('assigned on w1'))
  display.show('s', passing('preparing on w1'))
  t.equal(out.written, '')
  const clock = out.context.clock as SimClock
  clock.advance(10_000)
  display.show('s', passing('preparing on w1'))
  t.match(out.written, /^\S+ web\.1 preparing on w1\n$/)
})

t.test('tty: the block is redrawn only when it differs', async t => {
  const out = shown('tty')
  const display = displayFor(out.context, false)
  display.show('s', progressOf([LINE]))
  const first = out.written
  t.equal(first.split('\n').length - 1, 2, 'prints a header and one task line')
  t.match(first, / {2}● web\.1 {2}preparing on w1\n$/)
  display.show('s', progressOf([LINE]))
  t.equal(out.written, first)
  display.show('s', progressOf([{ ...LINE, text: 'running on w1', mark: 'good' }], 1))
  t.match(out.written.slice(first.length), /^ESC\[2AESC\[Jweb .* 1 of 1\n {2}✓ web\.1/)
  display.print('remark')
  t.match(out.written, /ESC\[2AESC\[Jremark\nweb/, 'a message is printed above the progress block')
})

t.test(
  'tty: lines fit the terminal width, and long task lists are summarized as counts',
  async t => {
    const narrow = shown('tty', 30)
    displayFor(narrow.context, false).show('s', progressOf([{ ...LINE, text: 'x'.repeat(90) }]))
    for (const line of narrow.written.split('\n')) t.ok(line.length < 30, line)
    const many = shown('tty')
    const lines = Array.from({ length: 40 }, (_, i) => ({ ...LINE, name: `web.${i}` }))
    displayFor(many.context, false).show('s', progressOf(lines))
    t.match(many.written, /\n {2}40 × preparing\n$/)
  },
)

t.test('tty: the display fits the screen, and prefers the services that are not done', async t => {
  const out = shown('tty')
  const display = displayFor(out.context, false)
  const done = progressOf([{ ...LINE, mark: 'good' }], 1)
  for (let at = 0; at < 30; at++)
    display.show(`s${at}`, { ...(at < 10 ? done : progressOf([LINE])), name: `s${at}` })
  const screen = out.written.split('ESC[J').at(-1) ?? ''
  t.same(screen.match(/^s\d+/gm), ['s10', 's11', 's12', 's13', 's14'])
  t.match(screen, /\nand 15 more\n$/)
  t.notMatch(out.written, /ESC\[(1[2-9]|[2-9]\d)A/, 'the cursor never has to leave the screen')
})

t.test('quiet prints nothing; CI and dumb terminals are not redrawn', async t => {
  const out = shown('plain')
  displayFor(out.context, true).show('s', progressOf([LINE]))
  t.equal(out.written, '')
  const stderr = { write: () => undefined, isTty: true, columns: 80 }
  t.equal(canRedraw({ stderr, env: {} }), true)
  t.equal(canRedraw({ stderr, env: { CI: '1' } }), false)
  t.equal(canRedraw({ stderr, env: { TERM: 'dumb' } }), false)
})

t.test('terminal: a brief command erases the progress of what has finished', async t => {
  const out = shown('tty')
  const display = displayFor({ ...out.context, isBrief: true }, false)
  display.show('s', progressOf([LINE]))
  t.match(out.written, 'web.1  preparing on w1')
  display.show('s', progressOf([{ ...LINE, text: 'running on w1', mark: 'good' }], 1))
  t.match(out.written, /preparing on w1\nESC\[2AESC\[J$/)
})
