// Goal: the shell completes commands, flags and object names, and Skein offers no candidates for
// free-form values.
// Method: check the output of __complete for partial command lines against the real control API,
// and run the bash script in a real bash.

import { execFileSync } from 'node:child_process'
import { chmodSync, existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { nodeHostName } from '../../services/net/hostname.ts'
import { realControl } from './real-control.ts'

t.test('completes commands, flags and object names', async t => {
  const { skein } = await realControl(t)
  for (const name of ['web', 'worker', 'db'])
    await skein('service', 'create', '-d', '--name', name, 'img:1')
  const complete = async (...words: string[]): Promise<string[]> => {
    const { code, stdout } = await skein('__complete', '--', ...words)
    t.equal(code, 0)
    return stdout.split('\n').filter(Boolean)
  }
  t.same(await complete('se'), ['service', 'secret'])
  t.same(await complete('stack', 'd'), ['deploy', 'diff'])
  t.same(await complete('-H', 'unix:///x', 'node', 'pro'), ['promote'])
  t.same(await complete('help', 'node', 'dem'), ['demote'])
  t.same(await complete('service', 'create', '--replicas'), [
    '--replicas',
    '--replicas-max-per-node',
  ])
  t.same(
    await complete('service', 'list', '--no'),
    ['--no-trunc'],
    'completes flags after a command alias',
  )
  t.same(await complete('service', 'rm', 'w'), ['web', 'worker'])
  t.same(await complete('service', 'rm', 'web', ''), ['db', 'web', 'worker'])
  t.same(await complete('why', 'd'), ['db'])
  t.same(await complete('node', 'inspect', ''), ['host-m1'])
  t.same(
    await complete('service', 'update', '--image', ''),
    [],
    'offers no candidates for a flag value',
  )
  t.same(await complete('secret', 'create', ''), [])
  t.same(await complete('nonsense', ''), [])
})

/**
 * Creates a directory that contains a shell's completion script and a fake `skein` that runs
 * `program`.
 */
async function shellDirectory(t: Test, shell: string, program: string): Promise<string> {
  const { skein } = await realControl(t)
  const dir = mkdtempSync(join(tmpdir(), 'skein-shell-'))
  t.teardown(() => rmSync(dir, { recursive: true }))
  writeFileSync(join(dir, 'script'), (await skein('completion', shell)).stdout)
  writeFileSync(join(dir, 'skein'), `#!/bin/sh\n${program}\n`)
  chmodSync(join(dir, 'skein'), 0o755)
  return dir
}

t.test('bash treats a name with shell syntax as one quoted word', async t => {
  const dir = await shellDirectory(t, 'bash', `printf '%s\\n' 'evil$(touch ran)' '; rm "x"'`)
  const line =
    'COMP_WORDS=(skein node rm ""); COMP_CWORD=3; _skein; eval "printf \'<%s>\' ${COMPREPLY[*]}"'
  const out = execFileSync('bash', ['--norc', '--noprofile', '-c', `source ./script; ${line}`], {
    cwd: dir,
    env: { PATH: `${dir}:/usr/bin:/bin` },
  })
  t.equal(out.toString(), '<evil$(touch ran)><; rm "x">')
  t.notOk(existsSync(join(dir, 'ran')), 'no command ran')
})

t.test('replaces shell metacharacters in node names', async t => {
  for (const [given, name] of [
    ['evil$(command)', 'evil--command'],
    ['my_host-1.example.com', 'my_host-1.example.com'],
    ['two words', 'two-words'],
    ['-rf', 'rf'],
    ['`id`\u001b[2J', 'id---2J'],
    ['$()', ''],
  ] as const)
    t.equal(nodeHostName(given), name, given)
})

t.test(
  'the bash script passes the typed words to skein and offers the returned candidates',
  async t => {
    const { skein } = await realControl(t)
    const { stdout: script } = await skein('completion', 'bash')
    const dir = mkdtempSync(join(tmpdir(), 'skein-bash-'))
    t.teardown(() => rmSync(dir, { recursive: true }))
    writeFileSync(join(dir, 'script'), script)
    const stub = join(dir, 'skein')
    writeFileSync(stub, '#!/bin/sh\nfor word; do echo "[$word]"; done\n')
    chmodSync(stub, 0o755)
    const line =
      'COMP_WORDS=(skein service rm "w x"); COMP_CWORD=3; _skein; eval "printf \'%s\\n\' ${COMPREPLY[*]}"'
    const out = execFileSync(
      'bash',
      ['--norc', '--noprofile', '-c', `source ${join(dir, 'script')}; ${line}`],
      {
        env: { PATH: `${dir}:/usr/bin:/bin` },
      },
    ).toString()
    t.same(out.trim().split('\n'), ['[__complete]', '[--]', '[service]', '[rm]', '[w x]'])
    t.match(await skein('completion', 'zsh'), { code: 0, stdout: /^#compdef skein\n/ })
    t.match(await skein('completion', 'fish'), { code: 0, stdout: /complete -c skein/ })
    t.match(await skein('completion', 'tcsh'), { code: 125, stderr: /shells: bash, zsh, fish/ })
  },
)
