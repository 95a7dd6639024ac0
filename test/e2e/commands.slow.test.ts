// Goal: every command exits without intervention, with the correct exit code and without Node.js
// warnings.
// Method: run each command of the built CLI as a process against real daemons, once successfully
// and, if it can fail, once with a failure. test/cli/scenarios.test.ts ensures that no command is
// missing.
import { readFileSync } from 'node:fs'
import t from 'tap'
import { ensurePackages } from '../lab/install.ts'
import { Cluster } from '../support/cluster.ts'
import { labFor } from '../support/e2e.ts'
import { SCENARIOS } from './commands/all.ts'
import { commandPaths } from './commands/paths.ts'
import { NODE_WARNING } from './commands/process.ts'
import { Calls } from './commands/scenario.ts'

await ensurePackages(['rsync', 'restic', 'docker-registry'])
const cluster = new Cluster(await labFor(t, 'commands', 3))
const succeeded = new Set<string>()

for (const { command, run } of SCENARIOS)
  t.test(`skein ${command}`, async t => {
    const calls = new Calls(t, cluster, command)
    await run(calls)
    if (calls.successes > 0) succeeded.add(command)
  })

t.test('every command succeeded at least once', async t => {
  t.same(
    (await commandPaths()).filter(path => !succeeded.has(path)),
    [],
  )
})

t.test('no daemon printed a Node.js warning', async t => {
  for (const host of cluster.lab.hosts)
    t.equal(
      NODE_WARNING.exec(readFileSync(cluster.logFile(host), 'utf8'))?.[0],
      undefined,
      host.name,
    )
})
