// Goal: the CLI commands that the console shows are valid.
// Method: compare the commands in the console's source with the command tree.
import { readFileSync, readdirSync } from 'node:fs'
import t from 'tap'
import { join, resolve } from 'node:path'
import { builtCommands } from '../support/built-commands.ts'

const root = resolve(import.meta.dirname, '../..')
const commands = await builtCommands()
const flagsOf = (line: string): readonly (string | undefined)[] | undefined =>
  commands
    .find(({ path }) => `skein ${path} `.startsWith(`${line} `))
    ?.command.options.flatMap(({ long, hidden }) => (hidden ? [] : long))

t.test('each command and its flags are in the help', async t => {
  const files = ['parts', 'screens'].flatMap(room =>
    readdirSync(join(root, 'web', room), { recursive: true, encoding: 'utf8' })
      .filter(name => /\.tsx?$/.test(name))
      .map(name => join(root, 'web', room, name)),
  )
  const lines = files.flatMap(path =>
    [...readFileSync(path, 'utf8').matchAll(/[`'"](skein [a-z][^`'"\n]*)/g)].map(
      ([, line = '']) => line,
    ),
  )
  const unknown = lines.filter(line => {
    const [one = '', two = ''] = /^skein [a-z-]+( [a-z-]+)?/.exec(line) ?? []
    const known = flagsOf(one) ?? flagsOf(one.slice(0, one.length - two.length))
    const flags = line.match(/--[a-z-]+/g) ?? []
    return !flags.every(flag => flag === '--help' || known?.includes(flag)) || !known
  })
  t.ok(lines.length > 20, `${lines.length} command lines`)
  t.same(unknown, [])
})
