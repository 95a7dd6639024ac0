// Goal: a caller can receive a program's output in place of the terminal, also if it fails.
// Method: run a shell that writes to both streams.
import t from 'tap'
import { showProgram } from '../../cli/run-program.ts'

t.test('onOutput receives both streams before the failure is reported', async t => {
  let output = ''
  const options = {
    input: 'from stdin\n',
    onOutput: (text: string) => void (output += text),
    signal: new AbortController().signal,
  }
  await t.rejects(showProgram('sh', ['-c', 'cat; echo broken >&2; exit 3'], options), /code 3/)
  t.same(output.trim().split('\n').toSorted(), ['broken', 'from stdin'])
})
