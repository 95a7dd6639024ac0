// Goal: the editor's preview shows a Compose file without any of its environment values.
// Method: mask files that write the environment in each way that YAML allows.
import t from 'tap'
import { MASK } from '../../services/format/masking.ts'
import { maskedFile } from '../../web/screens/stacks/masked-file.ts'

const service = (lines: string): string =>
  `# Shop\nservices:\n  web:\n    ${lines.replaceAll('\n', '\n    ')}\n    image: web:1\n`

t.test('names and everything outside the environment are kept', async t => {
  for (const lines of [
    'environment:\n  A: value',
    'environment:\n  - A=value',
    'environment: { A: value }',
  ])
    t.equal(maskedFile(service(lines)), service(lines.replace('value', MASK)))
})

t.test('no value is left', async t => {
  for (const text of [
    service('environment: ["A=hunter2", \'B=hunter2\']'),
    service('"environment":\n- A=hunter2\n- B=x: hunter2'),
    service('environment:\n  A: hunter2=\n  B: !!str hunter2 # was hunter2'),
    service(
      'environment:\n  # A: hunter2\n  B: |\n    hunter2=\n    hunter2: x\n  C: a\n    hunter2',
    ),
    `x-env: &env\n  A: hunter2\nx-key: &key hunter2\n${service('environment: { <<: *env, B: *key }')}`,
    '{"services": {"web": {"environment": {\n"A": "hunter2"}, "image": "web:1"}}}',
  ]) {
    t.notMatch(maskedFile(text), 'hunter2')
    t.match(maskedFile(text), 'web:1')
  }
})
