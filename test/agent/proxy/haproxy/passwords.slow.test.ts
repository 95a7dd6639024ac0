// Goal: passwords are checked by an unprivileged process that works without the agent, is restarted
// after a crash and exits with the proxy. Without it, no new password is accepted.
// Method: the agent's proxy with a real, detached HAProxy. The unit is covered by e2e/packages.
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { get, type IncomingMessage } from 'node:http'
import t from 'tap'
import { hostCommands } from '../../../../agent/tools/commands.ts'
import { routeEntry } from '../states.ts'
import { DrivenProxy, PORTS } from './driven-proxy.ts'
import { testEachVersion } from './plan/fixture.ts'
import { startTask } from './traffic.ts'

const USERS = [
  'ada:$2y$05$abcdefghijklmnopqrstuubu/A6pxK.QBYYBGHElREFLjR3eHYgkK',
  'bob:$5$saltSALT$2HeTyFVWKWL8FReQV1hCoP82aIMKFjtvJdF9M7ZLvUC',
]

testEachVersion(t, 'runs the password checker', async (t, version) => {
  const proxy = await DrivenProxy.create(t, version)
  const login = async (user: string, password = 'pässword:1'): Promise<number | undefined> => {
    const options = { auth: `${user}:${password}`, headers: { host: 'web.test' }, agent: false }
    const request = get(`http://${proxy.address}:${PORTS.httpPort}`, options)
    const [response] = (await once(request, 'response')) as [IncomingMessage]
    return response.resume().statusCode
  }
  const checkers = async (): Promise<readonly number[]> => {
    const { stdout } = await hostCommands.run(
      ['pgrep', '-f', `check-passwords[.]ts ${proxy.dir}`],
      undefined,
      30_000,
    )
    return stdout.split('\n').filter(Boolean).map(Number)
  }
  const basicAuth = { users: USERS, realm: '' }
  await proxy.apply({
    routes: [routeEntry('web', { host: 'web.test', allowHttp: true, basicAuth })],
    endpoints: [(await startTask(t, 'web', 'web')).endpoint],
  })
  await proxy.until('a check', async () => (await login('ada', 'wrong')) === 401)
  await proxy.proxy.stop()
  t.equal(await login('ada'), 200, 'works without the agent')

  await proxy.afterChecks('a single checker', async () => (await checkers()).length === 1)
  for (const pid of await checkers()) {
    t.notMatch(readFileSync(`/proc/${pid}/status`, 'utf8'), /^Uid:\s+0\s/m, 'not root')
    process.kill(pid, 'SIGKILL')
  }
  t.equal(await login('bob'), 503)
  t.equal(await login('ada'), 200, 'a cached password needs no checker')
  proxy.clock.skip(20_000)
  proxy.startAgent()
  await proxy.until('a new checker', async () => (await login('bob')) === 200)
  await proxy.afterChecks('no problem', () => proxy.proxy.condition()?.problem === '')

  await proxy.apply({ frame: { serves: false } })
  await proxy.afterChecks('its exit', async () => (await checkers()).length === 0)
})
