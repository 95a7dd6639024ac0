// Goal: a command run through a shell has the same result as one started directly. A hung command
// is killed, and the next command still works.
// Method: run common system commands both directly and through a shell.
import { readFileSync, writeFileSync } from 'node:fs'
import { readdir, readFile } from 'node:fs/promises'
import t from 'tap'
import { hostCommands, type Commands } from '../../../agent/tools/commands.ts'
import { ShellCommands } from '../../../agent/tools/shell.ts'
import { systemClock } from '../../../runtime/clock.ts'

const LIMIT_MS = 20_000
const shells = new ShellCommands(systemClock, hostCommands)
const ask = (commands: Commands, argv: readonly string[], input?: string) =>
  commands.run(argv, input, LIMIT_MS).catch(({ code, message }) => ({ code, message }))

async function commandLines(): Promise<readonly string[]> {
  const pids = (await readdir('/proc')).filter(name => /^\d+$/.test(name))
  // A process may exit after it was listed.
  const lines = await Promise.all(
    pids.map(pid => readFile(`/proc/${pid}/cmdline`, 'utf8').catch(() => '')),
  )
  return lines.map(line => line.replaceAll('\0', ' ').trim())
}

t.test('output, arguments, errors and exit codes are the same', async t => {
  const cases: readonly (readonly [readonly string[], string?])[] = [
    [['printf', '%s|', "it's", '$HOME `id`', 'two\nlines', '', '*']],
    [['printf', 'no newline']],
    [['sh', '-c', 'echo out; echo err >&2; exit 3']],
    [['seq', '200000']],
    [['cat']],
    [['cat'], 'given'],
    [['cat'], `-n it's "two"\n\\n lines, 100 % $HOME\n`],
    [['cat'], 'long '.repeat(100_000)],
    [['sh', '-c', 'exit 4'], 'not read '.repeat(20_000)],
  ]
  for (const [argv, input] of cases)
    t.strictSame(
      await ask(shells, argv, input),
      await ask(hostCommands, argv, input),
      argv.join(' '),
    )
  t.strictSame(await ask(shells, ['no-such-program']), {
    code: 'NotFound',
    message: 'no-such-program is not installed on this host',
  })
  const at = ['1', '2', '3'].map(word =>
    shells.run(['sh', '-c', `sleep 0.1; echo ${word}`], undefined, LIMIT_MS),
  )
  t.strictSame(
    (await Promise.all(at)).map(({ stdout }) => stdout),
    ['1\n', '2\n', '3\n'],
  )
})

t.test('a hanging command is stopped together with its child processes', async t => {
  const hangs = shells.run(['sh', '-c', 'echo $$; sleep 4711'], undefined, 200)
  await t.rejects(hangs, { code: 'DeadlineExceeded' })
  await t.rejects(shells.run(['sh', '-c', 'kill -9 $$'], undefined, LIMIT_MS), { code: 'Internal' })
  t.match(await ask(shells, ['echo', 'next']), { code: 0, stdout: 'next\n' })
  t.notOk((await commandLines()).includes('sleep 4711'))
})

t.test("only bulk commands lose the daemon's OOM score", async t => {
  // A positive score stands in for the daemon's negative one, which requires privileges.
  const file = '/proc/self/oom_score_adj'
  const before = readFileSync(file)
  t.teardown(() => writeFileSync(file, before))
  writeFileSync(file, '999')
  // The input is written after the score has been reset.
  const argv = ['sh', '-c', 'read -r _; cat /proc/$$/oom_score_adj']
  const job = { signal: new AbortController().signal, isUrgent: true }
  t.equal((await hostCommands.run(argv, '\n', LIMIT_MS)).stdout, '999\n')
  t.equal((await hostCommands.run(argv, '\n', LIMIT_MS, job)).stdout, '1000\n')
})
