// Goal: every command exits by itself, with the right code and without a warning of Node.js.
// Method: each runs as a process of the built program against real daemons, once successfully and,
// where it can fail, once more. test/cli/scenarios.test.ts ensures that no command is missing.
import { readFileSync } from 'node:fs'
import t from 'tap'
import { ensurePackages } from '../lab/install.ts'
import { Cluster } from '../support/cluster.ts'
import { labFor } from '../support/e2e.ts'
import { SCENARIOS } from './commands/all.ts'
import { commandPaths } from './commands/paths.ts'
import { NODE_WARNING } from './commands/process.ts'
import { Calls } from './commands/scenario.ts'

await ensurePackages(['rsync', 'restic'])
const cluster = new Cluster(await labFor(t, 'commands', 3))
const succeeded = new Set<string>()

for (const { command, run } of SCENARIOS)
  t.test(`skein ${command}`, async t => {
    const calls = new Calls(t, cluster, command)
    await run(calls)
    if (calls.successes > 0) succeeded.add(command)
  })

t.test('every command was run on its success path', async t => {
  t.same(
    (await commandPaths()).filter(path => !succeeded.has(path)),
    [],
  )
})

t.test('no daemon printed a warning of Node.js', async t => {
  for (const host of cluster.lab.hosts)
    t.equal(
      NODE_WARNING.exec(readFileSync(cluster.logFile(host), 'utf8'))?.[0],
      undefined,
      host.name,
    )
})
