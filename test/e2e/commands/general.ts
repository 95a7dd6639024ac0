import { Exit } from '../../../cli/failure.ts'
import { type CommandScenario, SLEEPER, scenario } from './scenario.ts'

export const GENERAL: readonly CommandScenario[] = [
  scenario('help', async c => {
    await c.ok('service ls', /Usage: skein service ls/)
    await c.misused('nope', /unknown command/)
  }),
  scenario('completion', async c => {
    await c.ok('bash', /__complete/)
    await c.misused('nope', /bash/)
  }),
  scenario('__complete', async c => {
    await c.ok('-- node ins', /^inspect/m)
    // Completion gives up on names after half a second, which a busy machine can exceed.
    await c.until('__complete -- node inspect h', /^h2$/m)
  }),
  scenario('version', async c => {
    await c.ok('', /Version: +\d+\.\d+/)
    await c.failsWithoutDaemon()
  }),
  scenario('info', async c => {
    await c.ok('', /h1/)
    await c.failsWithoutDaemon()
  }),
  scenario('status', async c => {
    await c.ok('', /^No problems$/m)
    await c.skein(
      'service create --detach --name broken --restart-condition none skein/tools:1 false',
    )
    await c.until('service ps broken', /Shutdown +Failed/)
    const found = { exit: Exit.PROBLEMS }
    await c.fails('', /service broken +is missing 1 task\n +next: skein why broken/, found)
    await c.fails('--format json', /"Code": ?"replicas-missing"/, found)
    await c.skein('service rm broken')
    await c.skein('node update --availability pause h2')
    await c.skein('node update --availability pause h3')
    await c.skein(`service create --name pair --replicas 2 --update-monitor 200ms ${SLEEPER}`)
    await c.ok('', /^No problems$/m)
    await c.skein('node update --availability active h2')
    await c.skein('node update --availability active h3')
    await c.fails('', /has all of its 2 replicas on h1\n +next: skein rebalance pair/, found)
    await c.skein('rebalance pair')
    await c.ok('', /^No problems$/m)
    await c.skein('service update --constraint-add node.hostname==h2 --replicas 1 pair')
    await c.ok(
      '',
      /^No problems\n[^]*^pair +h2 +0\/1 +the managers would have no quorum without h2$/m,
    )
    await c.skein('service rm pair')
    await c.ok('--format json', /"Problems": ?\[\]/)
  }),
  scenario('doctor', async c => {
    await c.ok('', /engine/i)
    await c.misused('--nope', /--nope/)
  }),
  scenario('events', async c => {
    await c.ok('--since 1h --no-follow', /node/)
    await c.follows('--since 1h', /node/)
    await c.misused('--since nope', /--since/)
  }),
]
