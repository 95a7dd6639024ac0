import { startReceiver } from '../../lab/alerts/receiver.ts'
import { Calls, type CommandScenario, scenario } from './scenario.ts'

const WEBHOOK = 'ops --type webhook --url-stdin'

export const ALERTS: readonly CommandScenario[] = [
  scenario('alert channel create', async c => {
    const input = `\uFEFFhttp://${c.h3.address}:8099/hook-token\r\n`
    await c.fails(WEBHOOK, /not encrypted/, { input })
    await c.ok(`${WEBHOOK} --allow-http`, /^ops\nSigning secret.*: whsec_/, { input })
    await c.fails(`${WEBHOOK} --allow-http`, /already/, { input })
    await c.misused('ops --type ntfy', /--url-stdin/)
  }),
  scenario('alert channel ls', async c => {
    c.t.notMatch(await c.ok('', /ops +webhook +http:/), /hook-token/)
    await c.failsWithoutDaemon()
  }),
  scenario('alert channel test', async c => {
    await c.fails('ops', /not delivered to ops/)
    const receiver = await startReceiver(c.h3)
    try {
      const create = new Calls(c.t, c.cluster, 'alert channel create')
      await create.ok(`${WEBHOOK} --allow-http --replace`, /^ops\nTo check/, {
        input: `${receiver.url}/hook-token`,
      })
      await c.ok('ops', /20\d/)
      const input = `${receiver.url}/team`
      const team = `${WEBHOOK.replace('ops', 'team')} --allow-http`
      await create.ok(`${team} --stack shpo`, /no stack matches shpo/, { input })
      await create.ok(`${team} --replace`, /^team\n/, { input })
      await new Calls(c.t, c.cluster, 'alert channel ls').ok('', /team .*shpo/)
      await new Calls(c.t, c.cluster, 'alert channel rm').ok('team', /team/)
    } finally {
      await receiver.stop()
    }
  }),
  scenario('alert silence', async c => {
    await c.ok('h2 --for 2h', /^h2\n$/)
    await c.ok('', /^h2 +in /m)
    await c.fails('h2 --for 1000h', /30 days/)
    await c.fails('h3 --cancel', /not found/)
  }),
  scenario('alert ls', async c => {
    await c.ok('', /The silence of h2 ends/)
    await c.skein('alert silence h2 --cancel')
    await c.failsWithoutDaemon()
  }),
  scenario('alert channel rm', async c => {
    await c.ok('ops', /^ops\n$/)
    await c.fails('ops', /not found/)
  }),
]
