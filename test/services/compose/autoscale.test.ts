// Goal: an error in `x-skein.autoscale` points at the key that causes it.
// Method: parse small compose files. write.test.ts covers every key and the export.
import t from 'tap'
import { parseComposeFiles } from '../../../services/compose/parse.ts'

function parse(settings: string): unknown {
  const text = `name: shop\nservices:\n  web:\n    image: web:1\n    x-skein: { autoscale: { ${settings} } }\n`
  return parseComposeFiles([{ fileName: '0.yaml', text }], { fileName: '0.yaml', env: {} })
}

t.test('errors point at the setting', async t => {
  t.throws(() => parse('min: 5, max: 4, cpus: 1'), /x-skein\.autoscale\.max: must be between/)
  t.throws(() => parse('max: 4'), /x-skein\.autoscale: requires a target/)
})
