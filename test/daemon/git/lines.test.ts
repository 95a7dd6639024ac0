// Goal: the prompt at which a build hangs is shown, but half a word is not.
// Method: write to a stream in virtual time.
import { PassThrough } from 'node:stream'
import { setImmediate } from 'node:timers/promises'
import t from 'tap'
import { onOutputLines } from '../../../daemon/git/lines.ts'
import { SimClock } from '../../../runtime/clock.ts'

t.test('an unfinished line is shown early only if it ends like a prompt', async t => {
  const [clock, stream, lines] = [new SimClock(), new PassThrough(), [] as string[]]
  onOutputLines(clock, stream, line => lines.push(line))
  for (const text of ['one\r\npass', 'word\nContinue? [y/N] ', 'last']) {
    stream.write(text)
    await setImmediate()
    clock.advance(5_000)
  }
  t.strictSame(lines, ['one', 'password', 'Continue? [y/N] '])
  stream.end()
  await setImmediate()
  t.equal(lines.at(-1), 'last')
})
