// These scenarios need no Git server. test/e2e/git covers the deploys that succeed.
import { type CommandScenario, scenario } from './scenario.ts'

const UNREADABLE = /cannot read the repository/

export const GIT: readonly CommandScenario[] = [
  scenario('git link', async c => {
    const closed = `${c.h3.address}:8098/acme/linked.git`
    await c.misused('linked', /URL is required/)
    await c.misused(`linked https://me:hush@${closed} --role deployer`, /^(?![^]*hush)Error: URL/)
    await c.ok(
      `linked https://${closed} --role deployer --token-file - --env A=1 --detach`,
      /^Webhook secret.*: \S+$/m,
      { input: '\uFEFFtoken\r\n' },
    )
    await c.ok('linked --branch live --detach', /^linked is linked to live of https:\S+\n$/)
  }),
  scenario('git sync', async c => {
    await c.fails('linked', UNREADABLE)
    await c.ok('linked --detach', /^linked\n$/)
  }),
  scenario('git ls', async c => {
    await c.ok('', /^linked +live +failing[^]*^linked: cannot read the repository/m)
    await c.ok('--format json', /"Variables":"A","Credentials":"token"/)
    await c.failsWithoutDaemon()
  }),
  scenario('git logs', async c => {
    await c.ok('linked', UNREADABLE)
    await c.follows('linked --follow', UNREADABLE)
    await c.fails('nope', /nope/)
  }),
  scenario('git history', async c => {
    await c.ok('linked', /^ATTEMPT +COMMIT/)
    await c.fails('nope', /nope/)
  }),
  scenario('git pause', async c => {
    await c.ok('linked', /^linked\n$/)
    await c.until('git ls', /^linked +live +paused/m)
    await c.fails('nope', /nope/)
  }),
  scenario('git resume', async c => {
    await c.ok('linked', /^linked\n$/)
    await c.fails('nope', /nope/)
  }),
  scenario('git unlink', async c => {
    await c.ok('linked', /^linked\n$/)
    await c.fails('linked', /linked/)
  }),
]
