// Goal: a page that differs from the product fails its test, and one that agrees with it passes.
// Method: parse small pages, compare outputs, and type into a local shell.
import t from 'tap'
import { run } from '../../lab/run.ts'
import { completeFrom, missingLines } from './output.ts'
import { replying } from './replies.ts'
import { parseSteps } from './steps.ts'
import { Terminal } from './terminal.ts'

t.test('a page consists of files, commands and events', async t => {
  const page = ['```yaml', '# a.yaml', 'x: 1', '```', '<!-- test: cut -->', '```console']
  page.push('h1# echo \\', '  one', 'one', 'laptop$ true', '```', '```', 'h1# ignored', '```')
  t.strictSame(parseSteps(page.join('\n')), [
    { kind: 'file', path: 'a.yaml', content: '# a.yaml\nx: 1\n' },
    { kind: 'event', name: 'cut' },
    { kind: 'command', machine: 'h1', command: 'echo \\\n  one', shown: ['one'], outputAt: 8 },
    { kind: 'command', machine: 'laptop', command: 'true', shown: [], outputAt: 10 },
  ])
})

t.test('a block is a file only if its first line is a file name', async t => {
  const blocks = ['Dockerfile', 'Example'].map(name => `\`\`\`\n# ${name}\n\`\`\`\n`)
  t.strictSame(parseSteps(blocks.join('')), [
    { kind: 'file', path: 'Dockerfile', content: '# Dockerfile\n' },
  ])
})

t.test('IDs, times and sizes may differ, but states and counts may not', async t => {
  const real = 'x8k2m9q1w7e3   web   2/2   Running 12 seconds ago   3.1 MB\nHTTP/2 200\n'
  const shown = 'a1b2c3d4e5f6 web 2/2 Running about a minute ago 900 kB'
  t.strictSame(missingLines(['HTTP/2 200', shown, '…'], real), [])
  t.strictSame(missingLines(['… web 2/2 …'], real), [])
  for (const line of [
    shown.replace('2/2', '1/2'),
    shown.replace('Running', 'Failed'),
    'HTTP/2 503',
  ])
    t.strictSame(missingLines([line], real), [line])
  t.strictSame(missingLines(['HTTP/2 200', 'HTTP/2 200'], real), ['HTTP/2 200'])
})

t.test("a checkpoint's ID may have only letters, but other words of that length count", async t => {
  t.strictSame(missingLines(['Took checkpoint nw93aajr'], 'Took checkpoint bpopjtbi'), [])
  t.strictSame(missingLines(['was restored'], 'was rejected'), ['was restored'])
})

t.test('an abbreviated word is completed from earlier output', async t => {
  t.equal(completeFrom('KEY-1-a\nuse KEY-1-b now', 'join KEY-1-… h1'), 'join KEY-1-b h1')
  t.throws(() => completeFrom('', 'join KEY-1-…'), /no earlier command printed "KEY-1-…"/)
})

t.test('a terminal shows only the last state of a progress line', async t => {
  const terminal = new Terminal(script => run(['bash', '-c', script]))
  const { output } = await terminal.type("printf '5%%\\r100%%\\r\\ndone\\n'")
  t.equal(output, '100%\ndone\n')
})

t.test('a terminal keeps its directory and variables, also after a failure', async t => {
  const terminal = new Terminal(script => run(['bash', '-c', script]), `cd ${t.testdir()}`)
  await terminal.type('mkdir app && cd app && export WORD="it\'s"')
  await terminal.save('note', '$HOME\n')
  t.strictSame(await terminal.type('echo no >&2; false'), { code: 1, output: 'no\n' })
  t.strictSame(await terminal.type('cat ../app/note; echo $WORD'), {
    code: 0,
    output: "$HOME\nit's\n",
  })
})

t.test('replies are typed at their prompts, and the exit code is kept', async t => {
  const terminal = new Terminal(script => run(['bash', '-c', script]), `HOME=${t.testdir()}`)
  const command = 'printf %s: name; read name; echo hello $name; exit 3'
  const result = await terminal.type(replying(command, { 'name:': 'bob', 'unused:': '' }))
  t.match(result, { code: 3, output: 'name:bob\nhello bob\n' })
})
