// Goal: the Docker executor works with a real engine. This covers the task lifecycle, readable
// errors, container adoption, secrets and logs.
// Method: run the checks in test/e2e/executor/ as a program on a lab host with Docker Engine 20.10.
import t from 'tap'
import { join, resolve } from 'node:path'
import { labFor } from '../support/e2e.ts'

const ROOT = resolve(import.meta.dirname, '../..')

t.test('all executor checks pass', async t => {
  const lab = await labFor(t, 'executor', 1, { engine: ['20'] })
  const [host] = lab.hosts
  if (!host) throw new Error('the lab has no host')
  const check = join(ROOT, 'test/e2e/executor/check.ts')
  const flags = ['--conditions=development']
  const { code, stdout, stderr } = await host.exec([process.execPath, ...flags, check], {
    timeoutMs: 300_000,
    cwd: ROOT,
  })
  const failed = stdout.split('\n').filter(line => /^\s*not ok/.test(line))
  t.same(failed, [])
  t.equal(code, 0, stderr)
  t.match(stdout, /^ok \d+/m)
})
