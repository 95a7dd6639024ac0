// Goal: no command takes a guessed subcommand for a file name.
// Method: run each command in the generated reference whose first argument is a file.
import { readFileSync, readdirSync } from 'node:fs'
import t from 'tap'
import { Exit } from '../../cli/failure.ts'
import { realControl } from './real-control.ts'

t.test('a word that looks like a subcommand is rejected in place of a file', async t => {
  const { skein } = await realControl(t)
  const directory = new URL('../../docs/reference/commands/', import.meta.url)
  const reference = readdirSync(directory)
    .map(page => readFileSync(new URL(page, directory), 'utf8'))
    .join('')
  const commands = [...reference.matchAll(/^#+ skein ([a-z -]+) \\?[[<](?:file|path|dir)/gm)].map(
    ([, command = '']) => command,
  )
  t.ok(commands.includes('deploy') && commands.includes('cluster restore'))
  for (const command of [...commands, 'cluster backup verify']) {
    const args = command.split(' ')
    for (const word of ['ls', 'status', 'Help'])
      t.match(await skein(...args, word), { code: Exit.USAGE, stderr: `${command} ./${word}` })
    t.notMatch((await skein(...args, './ls')).stderr, /subcommand/)
  }
})
