// Goal: Compose files are accepted in the encodings that editors produce, or rejected with a
// message that gives the cause. Parsing time is proportional to file size.
// Method: parse one small file per encoding. For pathological files, check the rejection rather
// than the elapsed time.
import t from 'tap'
import { StatusError } from '../../../runtime/errors.ts'
import { parseSettings } from '../../../services/compose/file/document.ts'
import { parseCompose } from '../../../services/compose/parse.ts'
import { decodeText } from '../../../services/format/text-file.ts'

const TEXT = 'services:\n  web:\n    image: x\n    environment:\n      CITY: Köln\n'
const read = (bytes: Uint8Array | string): string => {
  const text = decodeText(typeof bytes === 'string' ? Buffer.from(bytes) : bytes)
  const stack = parseCompose(text, { fileName: 'c.yml', env: {}, projectName: 'app' })
  return (stack.services.get('web')?.task?.container?.env ?? []).join()
}
const utf16 = (text: string): Buffer => Buffer.from(text, 'utf16le')

t.test('accepts common encodings and line endings', async t => {
  t.equal(read(`\ufeff${TEXT}`), 'CITY=Köln', 'byte-order mark')
  t.equal(read(utf16(`\ufeff${TEXT}`)), 'CITY=Köln', 'UTF-16, little-endian')
  t.equal(read(utf16(`\ufeff${TEXT}`).swap16()), 'CITY=Köln', 'UTF-16, big-endian')
  t.equal(read(utf16(TEXT)), 'CITY=Köln', 'UTF-16 without a byte-order mark')
  t.equal(read(TEXT.replaceAll('\n', '\r\n')), 'CITY=Köln', 'Windows')
  t.equal(read(TEXT.replaceAll('\n', '\r')), 'CITY=Köln', 'classic Mac OS line endings')
  t.throws(
    () => read(Buffer.from(TEXT, 'latin1')),
    /^line 5 is not valid UTF-8; save the file as UTF-8$/,
  )
})

t.test('reports copy-and-paste artifacts and duplicate keys', async t => {
  const cases: readonly (readonly [string, string])[] = [
    [
      '```yaml\n' + TEXT + '```\n',
      'c.yml:1:1: ``` is a Markdown code fence; remove it from the start and the end of the file',
    ],
    [
      TEXT.replace('image: x', 'image:\u00a0x'),
      'c.yml:3:11: found a non-breaking space; replace it with a regular space',
    ],
    [
      TEXT.replace('    image', '\u00a0   image'),
      'c.yml:3:1: found a non-breaking space; replace it with a regular space',
    ],
    [`${TEXT}      CITY: Bonn\n`, 'c.yml:6:7: duplicate key "CITY", first defined at c.yml:5:7'],
  ]
  for (const [text, message] of cases) t.throws(() => read(text), { message }, message)
  t.equal(
    read(`---\n${TEXT}...\n---\n`),
    'CITY=Köln',
    'accepts document markers around a single document',
  )
})

t.test('handles many keys, deep nesting and excessive aliases', async t => {
  const keys = Array.from({ length: 50_000 }, (_, i) => `      V${i}: x\n`).join('')
  t.match(read(TEXT + keys), /^CITY=Köln,V0=x,/)
  for (const deep of ['['.repeat(50_000), '- '.repeat(50_000), '{a: '.repeat(50_000)])
    t.throws(() => read(`a: 1\nb:\n  ${deep}`), /c\.yml:3:\d+: the file is nested too deeply/)
  let bomb = 'x0: &x0 [a, a, a, a, a, a, a, a, a, a]\n'
  for (let i = 1; i < 12; i++) bomb += `x${i}: &x${i} [${`*x${i - 1}, `.repeat(10)}]\n`
  t.throws(() => read(bomb), /limit exceeded: values after expanding aliases/)
})

t.test('reports all errors in one run, in file order', async t => {
  const text = `services:
  web:
    image: x
    comand: ls
    ports: [80:http]
    restart: sometimes
    volumes: [gone:/x]
  db:
    image: y
    user: [a]
    deploy: { replicas: two }
`
  const error = t.throws(() => read(text)) as unknown
  t.ok(error instanceof StatusError)
  t.same((error as StatusError).message.split('\n'), [
    'c.yml:4:5: services.web.comand: unknown key "comand"; did you mean "command"?',
    'c.yml:5:13: services.web.ports[0]: invalid port "80:http"; expected [PUBLISHED:]TARGET[/PROTOCOL]',
    'c.yml:6:14: services.web.restart: must be no, always, unless-stopped or on-failure[:N], got "sometimes"',
    'c.yml:7:15: services.web.volumes[0]: volume "gone" is not declared in the top-level "volumes" section',
    'c.yml:10:11: services.db.user: must be a string, got a list',
    'c.yml:11:25: services.db.deploy.replicas: must be a number, got "two"',
  ])
})

t.test('applies the same checks to settings files', async t => {
  const settings = (text: string): unknown => parseSettings(text, 's.yml')
  t.same(settings('hostname: h\n'), { hostname: 'h' })
  t.equal(settings('# nothing yet\n'), null)
  t.throws(() => settings('a: h\u00a0\n'), { message: /^s.yml:1:4: found a non-breaking space/ })
  t.throws(() => settings('a: 1\n---\nb: 2\n'), { message: /^s.yml:3:1: .* single YAML document/ })
  t.throws(() => settings('a: 1\na: 2\n'), { message: /^s.yml:2:1: Map keys must be unique/ })
})
