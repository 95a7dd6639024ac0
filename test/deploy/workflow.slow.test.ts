// Goal: the GitHub Actions workflow is valid, and calls only scripts that exist.
// Method: run actionlint, and compare the workflow's npm commands with package.json.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { asObject } from '../../runtime/json.ts'
import { condaPackage } from '../lab/conda.ts'
import { run } from '../lab/run.ts'
import { ROOT } from '../runner/tiers.ts'

const read = (file: string): string => readFileSync(join(ROOT, file), 'utf8')
const workflow = read('.github/workflows/ci.yml')

t.test('actionlint accepts the workflow, but not a misspelled copy', async t => {
  const directory = await condaPackage('actionlint', line => t.comment(line))
  const command = [join(directory, 'bin/actionlint'), '-']
  t.strictSame(await run(command, { input: workflow }), { code: 0, stdout: '', stderr: '' })
  const misspelled = workflow.replace('github.workflow', 'github.workflo')
  t.match(await run(command, { input: misspelled }), {
    code: 1,
    stdout: '"workflo" is not defined',
  })
})

t.test('every script that it calls exists', async t => {
  const scripts = asObject(asObject(JSON.parse(read('package.json')))['scripts'])
  const calls = [...workflow.matchAll(/\bnpm (?:run )?(\S+)/g)]
  t.ok(calls.length > 0)
  for (const [call, name = ''] of calls) t.ok(name in scripts, call)
})
