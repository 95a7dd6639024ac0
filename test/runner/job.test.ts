// Goal: the runner reports each file once, and detects every way in which a test process can fail.
// Method: run small programs that print TAP and then exit, crash or hang.
import { readFileSync } from 'node:fs'
import t, { type Test } from 'tap'
import { type FileResult, runJob } from './job.ts'
import { parseTap } from './tap-report.ts'

async function run(
  t: Test,
  files: readonly string[],
  tap: readonly string[],
  { after = '', timeoutMs = 60_000 } = {},
): Promise<readonly FileResult[]> {
  const results: FileResult[] = []
  await runJob(
    { files, load: 1, seconds: 1, timeoutMs },
    {
      args: ['-e', `console.log(${JSON.stringify(tap.join('\n'))}); ${after}`],
      logDir: t.testdir(),
      signal: new AbortController().signal,
      onResult: result => results.push(result),
    },
  )
  return results
}

const outline = (results: readonly FileResult[]): unknown[] =>
  results.map(({ file, passed, failures }) => [file, passed, ...failures.map(({ path }) => path)])

t.test('counts assertions, excluding subtest results and diagnostics', async t => {
  const report = parseTap([
    '# Subtest: outer',
    '    ok 1 - fine',
    '    ok 2 - issue \\# skip is only text',
    '    not ok 3 - wrong',
    '      ---',
    '      diff: |',
    '        ok 1 - quoted',
    '      ...',
    '    1..3',
    'not ok 1 - outer # time=1ms',
    'ok 2 - left out # SKIP no engine',
    'Bail out! stop',
  ])
  t.strictSame(report, {
    passed: 2,
    failures: [
      { path: ['outer', 'wrong'], details: ['  diff: |', '    ok 1 - quoted'] },
      { path: ['left out # SKIP no engine'], details: [] },
      { path: ['Bail out! stop'], details: [] },
    ],
  })
})

t.test('files that share a process each get a separate result, duration and log', async t => {
  const tap = ['# Subtest: a.ts', '    not ok 1 - x', 'not ok 1 - a.ts # time=70ms']
  tap.push('# Subtest: b.ts', '    ok 1 - y', 'ok 2 - b.ts # time=5ms', '1..2')
  const results = await run(t, ['a.ts', 'b.ts'], tap, { after: 'process.exitCode = 1' })
  t.strictSame(outline(results), [
    ['a.ts', 0, ['x']],
    ['b.ts', 1],
  ])
  t.match(results, [{ durationMs: 70 }, { durationMs: 5 }])
  t.equal(readFileSync(results[0]?.log ?? '', 'utf8'), `${tap.slice(0, 3).join('\n')}\n`)
})

t.test(
  'a crash fails the running file with its error, and also fails the remaining files',
  async t => {
    const after = "throw new Error('the ' + 'cause')"
    const results = await run(t, ['a.ts', 'b.ts'], ['# Subtest: a.ts', '    ok 1'], { after })
    t.strictSame(outline(results), [
      ['a.ts', 1, ['the process exited with 1']],
      ['b.ts', 0, ['the file did not run']],
    ])
    t.match(results[0]?.failures[0]?.details.join('\n'), 'Error: the cause')
  },
)

t.test('a non-zero exit code fails a file even if its assertions passed', async t => {
  const results = await run(t, ['a.ts'], ['ok 1', '1..1'], { after: 'process.exitCode = 3' })
  t.strictSame(outline(results), [['a.ts', 1, ['the process exited with 3']]])
})

t.test('an incomplete report fails', async t => {
  const results = await run(t, ['a.ts'], ['ok 1'])
  t.strictSame(outline(results), [['a.ts', 1, ['the process exited before its last test']]])
})

t.test('a file without assertions fails', async t => {
  t.strictSame(outline(await run(t, ['a.ts'], ['1..0'])), [['a.ts', 0, ['no assertion ran']]])
})

t.test('a process that does not exit is killed', async t => {
  const after = 'setTimeout(() => {}, 60_000)'
  const [result] = await run(t, ['a.ts'], ['ok 1', '1..1'], { after, timeoutMs: 100 })
  t.match(result?.failures, [{ path: ['the process was killed after 0.2 s'] }])
})
