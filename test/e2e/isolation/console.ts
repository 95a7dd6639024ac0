// Cases for the console: its sessions, and the documents that users submit to it.
import { text } from 'node:stream/consumers'
import type { Test } from 'tap'
import { until } from '../../support/cluster.ts'
import { browserFor, watchedPage } from '../../web/browser.ts'
import { ConsoleUser } from '../../web/console-user.ts'
import type { World } from './world.ts'

const NAME = 'manager.example.test'
/** A site on the manager's host name, which shows the cookies that it receives. */
const SITE = `services:
  site:
    image: skein/tools:1
    command: [web]
    stop_signal: SIGKILL
    configs: [{ source: page, target: /www/cgi-bin/cookies, mode: 0755 }]
    x-skein: { routes: [{ host: ${NAME}, port: 80, tls: cluster }] }
configs:
  page:
    content: |
      #!/bin/sh
      printf 'Content-Type: text/plain\\r\\n'
      printf 'Set-Cookie: __Host-skein=planted; Path=/; Secure; HttpOnly\\r\\n\\r\\n'
      echo "cookies: [$$HTTP_COOKIE]"
`

export async function consoleSession(t: Test, { cluster, shop, admin }: World): Promise<void> {
  const { address } = cluster.firstHost()
  t.teardown(() => admin('stack', 'rm', 'shop'))
  t.match(await shop.deploy(SITE), { code: 0 })
  const flags = ['--no-proxy-server', `--host-resolver-rules=MAP * ${address}`]
  const { page } = await watchedPage(await browserFor(t, cluster.lab, flags), [])
  const user = new ConsoleUser(page)
  await page.goto(`https://${NAME}:2443/${new URL(await admin('ui')).hash}`)
  await user.open('Users')
  await user.press('Create user')
  t.notOk(await user.dialog.getByRole('checkbox', { name: 'viewer' }).isChecked())

  const tab = await page.context().newPage()
  const visit = async (path: string): Promise<string> => {
    const response = await tab.goto(`https://${NAME}${path}`)
    if (!response?.ok()) throw new Error(`${path}: HTTP ${response?.status()}`)
    return response.text()
  }
  await until(
    () => visit('/'),
    30_000,
    () => 'the route is not served',
  )
  t.equal(await visit('/cgi-bin/cookies'), 'cookies: []\n', 'the site receives no cookie')
  t.equal(await tab.evaluate('localStorage.length'), 0)
  t.match(await visit('/cgi-bin/cookies'), '__Host-skein=planted')

  await page.reload()
  await user.heading('Users')
  await tab.goto(`https://${NAME}:2443/#/logs/shop_site`)
  const inTab = new ConsoleUser(tab)
  await inTab.sees('listening on port 80')
  const [download] = await Promise.all([tab.waitForEvent('download'), inTab.press('Download')])
  t.match(await text(await download.createReadStream()), 'listening on port 80')
}

export async function consoleDocuments(t: Test, { cluster, shop, admin }: World): Promise<void> {
  const manager = cluster.firstHost()
  const viewer = await admin('token', 'create', '--role', 'viewer', 'reader')
  t.teardown(() => admin('token', 'rm', 'reader'))
  const plan = async (token: string, file: string): Promise<string> => {
    const headers = ['-H', `Authorization: Bearer ${token}`, '-H', 'Content-Type: application/json']
    const url = `https://${manager.address}:2443/api/stack`
    const argv = ['curl', '-sSk', '--noproxy', '*', ...headers, '--data-binary', '@-', url]
    const input = JSON.stringify({ name: 'shop', text: file })
    return (await cluster.lab.client.exec(argv, { input, timeoutMs: 120_000 })).stdout
  }
  const lines = Array.from({ length: 33_000 }, (_, at) => `  key${at}: value\n`)
  const large = `services: { app: { image: "skein/tools:1" } }\nx-data:\n${lines.join('')}`
  t.match(await plan(viewer, `${large}[`), 'PermissionDenied', "a viewer's file is not parsed")
  t.match(await plan(shop.token, large), '"name":"shop_app"')
  t.match(
    await manager.exec(['pgrep', '-f', 'daemon/documents[.]js$']),
    { code: 0 },
    'the file was parsed in a separate process',
  )
}
