// Goal: a developer command prints its usage for `--help` or a mistyped option, and does no work.
// Method: runs the commands that load quickly, each in its own process.
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import t from 'tap'

const run = (script: string, word: string) =>
  spawnSync(
    process.execPath,
    ['--conditions=development', join(import.meta.dirname, '..', script, 'main.ts'), word],
    { encoding: 'utf8', timeout: 60_000 },
  )

for (const script of ['bench', 'soak'])
  t.test(`npm run ${script}`, async t => {
    const usage = new RegExp(`^usage: npm run ${script} -- `, 'm')
    t.match(run(script, '--help'), { status: 0, stdout: usage, stderr: /^$/ })
    const { status, stderr } = run(script, '--secnds')
    t.equal(status, 125)
    t.match(stderr, /^Unknown option '--secnds'/)
    t.match(stderr, usage)
  })
