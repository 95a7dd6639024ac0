// Goal: a tool's process is reused while it is needed, and exits when it is not.
// Method: replace the tool with a shell that responds with its process ID, on a simulated clock.
import t from 'tap'
import { hostCommands } from '../../../agent/tools/commands.ts'
import { IDLE_MS, PersistentCommands } from '../../../agent/tools/persistent-commands.ts'
import { SimClock } from '../../../runtime/clock.ts'

t.test('keeps a tool that is used every minute, and ends one that is idle', async t => {
  const clock = new SimClock()
  const launcher = ['sh', '-c', 'while read -r _; do echo $$; done']
  const tools = new PersistentCommands(clock, hostCommands, launcher)
  // The tools do not keep this process alive.
  const timer = setInterval(() => undefined, 1_000)
  t.teardown(() => {
    clearInterval(timer)
    tools.close()
  })
  const pidAfter = async (ms: number): Promise<number> => {
    clock.advance(ms)
    const argv = ['ip', '-j', '-4', '-force', '-batch', '-']
    return Number((await tools.run(argv, 'link show\n', 1_000)).stdout)
  }
  const first = await pidAfter(0)
  t.strictSame([await pidAfter(60_000), await pidAfter(60_000)], [first, first])
  t.ok((await pidAfter(IDLE_MS)) > 0)
  t.not(await pidAfter(0), first)
})
