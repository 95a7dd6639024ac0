// Goal: variables and command lines in compose files are parsed as a shell would parse them.
// Method: check a table of inputs and results.
import * as fc from 'fast-check'
import t from 'tap'
import { commandLine } from '../../../services/compose/service/command-line.ts'
import { interpolate } from '../../../services/compose/file/interpolate.ts'
import { shellWords } from '../../../services/format/shell-words.ts'

t.test('variables', async t => {
  const env = { A: 'a', EMPTY: '', toString: undefined }
  const table: Record<string, string> = {
    '$A ${A}': 'a a',
    '${A:-d}${B:-d}${EMPTY:-d}${EMPTY-d}': 'add',
    '${B-${A}x}': 'ax',
    '${A:+y}${B:+y}${EMPTY:+y}${EMPTY+y}': 'yy',
    '$$A $${A}': '$A ${A}',
    '${A:?e}': 'a',
    plain: 'plain',
    '${B:-}': '',
  }
  for (const [text, out] of Object.entries(table)) t.equal(interpolate(text, env).text, out, text)
  t.same(interpolate('$X ${Y} ${Z:-}', env), { text: '  ', unset: ['X', 'Y'] })
  for (const text of ['$', '$1', '$(date)', 'a$/b'])
    t.equal(interpolate(text, env).text, text, 'the text is unchanged, as with docker compose')
  for (const text of ['${', '${A', '${1}', '${A!b}', '${B:?}', '${B?no}'])
    t.throws(() => interpolate(text, env), text)
  await fc.assert(
    fc.property(fc.string(), text => interpolate(text.replaceAll('$', '$$$$'), {}).text === text),
  )
})

t.test('command lines', async t => {
  t.same(shellWords(` a  'b c' "d \\"e\\" \\n" f\\ g '' h"i"j `), [
    'a',
    'b c',
    'd "e" \\n',
    'f g',
    '',
    'hij',
  ])
  t.same(shellWords(''), [])
  t.throws(() => shellWords("a 'b"))
})

t.test('splits string commands as docker compose does', async t => {
  const table: Record<string, readonly string[]> = {
    'sh -c "a b" \'c d\' e\\ f': ['sh', '-c', 'a b', 'c d', 'e f'],
    'a=b "c=\'d\'" ""': ['a=b', "c='d'", ''],
    'a $(date +%s) `x y`': ['a', '$(date +%s)', '`x y`'],
    '"a\\nb" # c': ['a\nb', '#', 'c'],
    "a\\tb a\\rb 'a\\nb'": ['a\tb', 'arb', 'a\\nb'],
    '$(a\\xb) `a\\xb` "$(a\\xb)"': ['$(a\\xb)', '`a\\xb`', '$(axb)'],
    '': [],
  }
  for (const [text, words] of Object.entries(table))
    t.same(commandLine(text), { words, ignored: '' }, text)
  t.same(commandLine('npm ci && npm start'), { words: ['npm', 'ci'], ignored: '&& npm start' })
  t.same(commandLine('a 2>&1'), { words: ['a'], ignored: '>&1' })
  for (const text of ["a 'b", 'a (b)', 'a \\']) t.throws(() => commandLine(text), text)
})
