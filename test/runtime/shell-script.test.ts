// Goal: a script that lacks a program does nothing, and its error names the program and package.
// Method: run scripts in the real shell, with a PATH that has only some programs.
import { existsSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { hostCommands } from '../../agent/tools/commands.ts'
import { ShellCommands } from '../../agent/tools/shell.ts'
import { systemClock } from '../../runtime/clock.ts'
import { programsOf, shellCommand } from '../../runtime/shell-script.ts'
import { programPath } from '../lab/install.ts'

const LIMIT_MS = 30_000
const dir = t.testdir()
for (const name of ['sh', 'cat']) symlinkSync(programPath(name) ?? '', join(dir, name))
const withFewPrograms = (script: string): readonly string[] =>
  shellCommand(`export PATH=${dir}\n${script}`, join(dir, 'started'))

t.test('a script fails before its first step, wherever it calls the missing program', async t => {
  const uses = [
    'grep x | cat',
    'if grep x; then :; fi',
    '! grep x',
    'echo "$(grep x)"',
    'grep x 2>/dev/null || true',
    "sh -c 'grep x'; true",
  ]
  for (const commands of [hostCommands, new ShellCommands(systemClock, hostCommands)])
    for (const use of uses)
      await t.rejects(
        commands.run(withFewPrograms(`: >"$1"; ${use}`), undefined, LIMIT_MS),
        {
          code: 'FailedPrecondition',
          message: 'grep is not installed on this host; install the package grep',
        },
        use,
      )
  t.notOk(existsSync(join(dir, 'started')))
})

t.test('the error names both packages if distributions differ', async t => {
  await t.rejects(hostCommands.run(withFewPrograms('awk 1'), undefined, LIMIT_MS), {
    message: 'awk is not installed on this host; install the package mawk (Fedora, RHEL: gawk)',
  })
})

t.test('a script that has its programs keeps its arguments, input and exit code', async t => {
  const argv = shellCommand('cat; echo "$2"; exit 3', 'grep', 'a b')
  t.strictSame(await hostCommands.run(argv, 'in ', LIMIT_MS), {
    code: 3,
    stdout: 'in a b\n',
    stderr: '',
  })
})

t.test('parts of flags, paths and variables, and comments, are not programs', async t => {
  t.strictSame(programsOf('# tar\necho --gzip $date /usr/git sort=1 a.sync'), [])
})
