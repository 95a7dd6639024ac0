// Goal: a short template cannot keep a manager or an agent busy, and large ordinary ones expand.
// Method: expand templates that do much work without producing output.
import t from 'tap'
import { make } from '../../../proto/codec.ts'
import { v1 } from '../../../proto/index.ts'
import { addressFor, expandPayload, expandTask } from '../../../services/template/expand.ts'

const node = make(v1.Node, { id: 'n1' })
const serviceLabels = Object.fromEntries(
  Array.from({ length: 200 }, (_, at) => [`l${at}`, 'x'.repeat(100)]),
)
const taskWith = (value: string, count = 1) =>
  make(v1.Task, {
    serviceLabels,
    spec: { container: { env: Array.from({ length: count }, (_, at) => `V${at}=${value}`) } },
  })
const sources = { secret: () => 's'.repeat(500 * 1024), config: () => undefined }

const calls = Array.from(
  { length: 20 },
  (_, at) => `{{define "${at}"}}${`{{template "${at + 1}"}}`.repeat(2)}{{end}}`,
)
const EXPENSIVE = {
  'empty loops': '{{range 3000}}{{range 3000}}{{end}}{{end}}',
  'nested calls': `${calls.join('')}{{define "20"}}{{end}}{{template "0"}}`,
  'a growing string': '{{$s := "x"}}{{range 26}}{{$s = print $s $s}}{{end}}',
  'a long separator': '{{$s := pad "x" 5000 0}}{{$s = join (split $s "") $s}}',
  'many wide fields': `{{$s := printf "${'%9999d'.repeat(2_000)}"${' 1'.repeat(2_000)}}}`,
}

for (const [title, text] of Object.entries(EXPENSIVE))
  t.test(`rejects ${title}`, async t => {
    t.throws(() => expandTask(taskWith(text), node), /the limit of/)
    t.throws(() => addressFor({ addresses: [text] }, 1), /the limit of/)
    t.throws(
      () => expandPayload('config', text, taskWith(''), node, sources, { quotesInput: true }),
      /the limit of/,
    )
  })

t.test("a task's templates share one limit", async t => {
  const text = '{{range 5000}}{{end}}'
  t.doesNotThrow(() => expandTask(taskWith(text), node))
  t.throws(() => expandTask(taskWith(text, 100), node), /the limit of/)
})

t.test('large ordinary templates expand', async t => {
  t.doesNotThrow(() => expandTask(taskWith('{{.Node.ID}}', 10_000), node))
  t.doesNotThrow(() => expandTask(taskWith('{{index .Service.Labels "l7"}}', 200), node))
  t.doesNotThrow(() => expandTask(taskWith('{{range $i := 1000}}db{{add $i 1}},{{end}}'), node))
  t.equal(
    expandPayload('config', '{{secret "a"}}'.repeat(8), taskWith(''), node, sources).length,
    4_096_000,
  )
})
