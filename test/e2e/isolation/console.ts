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
