// Goal: `skein run` loses no output in 100 runs, passes 100 MB through unchanged, and leaves
// nothing behind when its client is killed.
// Method: the commands run on a worker, so their streams are relayed by the manager.
import { join } from 'node:path'
import t from 'tap'
import type { Host } from '../lab/lab.ts'
import { until } from '../support/cluster.ts'
import { clusterFor } from '../support/e2e.ts'
import { runProcess } from './commands/process.ts'

const CREATE = 'service create --detach --name app --replicas 0 --constraint node.hostname==h2'

const cluster = await clusterFor(t, 'run-repeated', { hosts: 2, managers: 1 })
const [h1, h2] = cluster.lab.hosts as readonly [Host, Host]
await cluster.run(h1, ...CREATE.split(' '), '--stop-signal', 'SIGKILL', 'skein/tools:1')

t.test('the client is killed', async t => {
  const argv = cluster.command('run', 'app', 'sh', '-c', 'echo up; sleep 1000')
  await runProcess(h1, argv, { stop: { after: /up/, signal: 'SIGKILL' } })
  t.match(await h2.docker('ps'), /app-run-/)
})

t.test('100 runs of echo', async t => {
  for (let n = 0; n < 100; n++) {
    const result = await runProcess(h1, cluster.command('run', 'app', 'echo', String(n)), {})
    t.strictSame([result.exit, result.stdout], [0, `${n}\n`], result.stderr)
  }
})

t.test('100 MB through cat', async t => {
  const script = 'head -c 100000000 /dev/urandom > "$0" && "$@" < "$0" | cmp - "$0" && echo same'
  const cat = cluster.command('run', '-i', 'app', 'cat')
  const result = await runProcess(h1, ['sh', '-c', script, join(h1.dir, 'random'), ...cat], {})
  t.match(result, { exit: 0, stdout: 'same\n' })
})

t.test('no job and no container is left', async t => {
  const left = async (): Promise<string> =>
    (await cluster.run(h1, 'service', 'ls')) + (await h2.docker('ps', '--all'))
  t.ok(await until(async () => !(await left()).includes('-run-'), 120_000, left))
})
