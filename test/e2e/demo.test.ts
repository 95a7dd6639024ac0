// Goal: the example Redis Cluster spans three hosts, and keeps its keys when a host is drained
// and when the leader's host is killed.
// Method: run the program behind `npm run demo`, which checks each of its steps.
import { join } from 'node:path'
import t from 'tap'
import { Lab } from '../lab/lab.ts'
import { run } from '../lab/run.ts'

const LAB = 'e2e-demo'
const DEMO = join(import.meta.dirname, '../demo/main.ts')

// A demo that fails leaves its lab running.
t.teardown(async () => (await Lab.attach(LAB).catch(() => undefined))?.down())

t.test('the demo passes', async t => {
  const node = [process.execPath, '--conditions=development']
  const options = { env: { SKEIN_DEMO_LAB: LAB }, timeoutMs: 600_000 }
  const { code, stdout, stderr } = await run([...node, DEMO], options)
  t.equal(code, 0, 'exit code', { stderr, stdout })
  t.match(stdout, /No system packages need to be installed/)
  t.match(stdout, /node drain h2 under load: \d+ writes, 0 lost/)
  t.match(stdout, /the tasks rejoined as replicas; all \d+ keys readable/)
})
