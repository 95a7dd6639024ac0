// Goal: the CLI commands that the console shows are valid.
// Method: compare the commands in the console's source with the command reference.
import { readFileSync, readdirSync } from 'node:fs'
import t from 'tap'
import { join, resolve } from 'node:path'

const root = resolve(import.meta.dirname, '../..')
const manual = readFileSync(join(root, 'docs/reference/commands.md'), 'utf8').split(/^### /m)
const sectionOf = (command: string): string | undefined =>
  manual.find(section => section.startsWith(`${command} `) || section.startsWith(`${command}\n`))

t.test('each command and its flags are in the manual', async t => {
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
    const section = sectionOf(one) ?? sectionOf(one.slice(0, one.length - two.length))
    const flags = line.match(/--[a-z-]+/g) ?? []
    return !flags.every(flag => flag === '--help' || section?.includes(flag)) || !section
  })
  t.ok(lines.length > 20, `${lines.length} command lines`)
  t.same(unknown, [])
})
