// Goal: test/e2e/commands.slow.test.ts, which runs each command as a process, covers every command.
// Method: compare its scenarios with the command tree, without running them.
import t from 'tap'
import { SCENARIOS } from '../e2e/commands/all.ts'
import { commandPaths } from '../e2e/commands/paths.ts'

t.test('every command has exactly one scenario in test/e2e/commands', async t => {
  t.same(SCENARIOS.map(({ command }) => command).toSorted(), (await commandPaths()).toSorted())
})
