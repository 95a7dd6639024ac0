// Goal: .env and env_file are interpreted as in docker compose.
// Method: check each rule against the value that Compose prints.
import t from 'tap'
import { parseDotEnv } from '../../../services/compose/file/dotenv.ts'
import { decodeText } from '../../../services/format/text-file.ts'

const OUTER = { HOST: 'h', NAME: 'outer' }
const read = (text: string) =>
  Object.fromEntries(parseDotEnv(text, OUTER, { quotesInput: true }).values)

t.test('values', async t => {
  const table: readonly (readonly [string, Record<string, string>])[] = [
    ['A=pass # a comment\nB=a#b\nC=#c', { A: 'pass', B: 'a#b', C: '#c' }],
    ['A="x y" # why\nB=\'#1\'#why', { A: 'x y', B: '#1' }],
    ['export A=1\n  export B = 2\nC\t=\t3\nD: 4', { A: '1', B: '2', C: '3', D: '4' }],
    ['A=${HOST}/${PATH_:-x}\nB=$A-$NAME', { A: 'h/x', B: 'h/x-outer' }],
    ['NAME=own\nB=$NAME', { NAME: 'own', B: 'outer' }],
    ["A='$HOST \\n'\nB=a\\nb", { A: '$HOST \\n', B: 'a\\nb' }],
    ['A="\\$HOST $$HOST \\"q\\" \\t\\0101 \\\\"', { A: '$HOST $HOST "q" \tA \\' }],
    ['A="one\ntwo"\nB=3', { A: 'one\ntwo', B: '3' }],
    ['A=$1 $(x) a$', { A: '$1 $(x) a$' }],
    ['HOST\nGONE\nA=\nB=""', { HOST: 'h', A: '', B: '' }],
    ['# only\n\n   # this', {}],
    ['A=a"b"c\nÄ-ö.1[0]=x', { A: 'a"b"c', 'Ä-ö.1[0]': 'x' }],
  ]
  for (const [text, values] of table) t.same(read(text), values, text)
  t.same(parseDotEnv('A=$NONE', OUTER).unset, ['NONE'])
})

t.test('errors include the line number', async t => {
  t.throws(() => read('A=1\nno value here'), /line 2: expected KEY=value, got "no value here"/)
  t.throws(() => read('A=1\n\nB="x'), /line 3: B: missing closing quote \("\)/)
  t.throws(() => read('A=${B:?say B}'), /line 1: A: required variable B is missing a value: say B/)
})

t.test('errors do not quote the input by default', async t => {
  for (const line of ['hunter2 x', 'hunter2="', 'B=hunter2${', 'B=${C:?$A}', 'B=hunter2\xff']) {
    const bytes = Buffer.from(`A=hunter2\n${line}`, 'latin1')
    t.throws(() => parseDotEnv(decodeText(bytes), {}), { message: /^line 2(?!.*hunter2)/s })
  }
})
