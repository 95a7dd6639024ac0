// Goal: a browser logs in through an identity provider without a cookie from the manager.
// Method: drive Chromium against the HTTPS API, the built console and a real provider.
import { Registry } from 'prom-client'
import t from 'tap'
import { consoleSite } from '../../daemon/api/console/site.ts'
import { systemClock } from '../../runtime/clock.ts'
import { silentLog } from '../../runtime/log.ts'
import { managerWithProvider } from '../daemon/api/https/oidc-provider.ts'
import { browserFor, watchedPage } from './browser.ts'
import { ConsoleUser } from './console-user.ts'
import { serveTls } from './served-tls.ts'

t.test('single sign-on opens a session, and rejects a login that began elsewhere', async t => {
  const profile = { idToken: { groups: ['ops'] }, groupsScope: 'unassigned' } as const
  const { host, issuer } = await managerWithProvider(
    t,
    profile,
    () => ({ oidcRoles: 'ops=admin' }),
    {
      site(calls) {
        const site = consoleSite({
          calls,
          clock: systemClock,
          log: silentLog,
          registry: new Registry(),
        })
        t.teardown(() => site.close())
        return site
      },
      serveTls: port => serveTls(t, port),
    },
  )
  // The provider's pages refer to a web font, which must not be fetched.
  const offline = ['--no-proxy-server', '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1']
  const browser = await browserFor(t, undefined, ['--ignore-certificate-errors', ...offline])
  const { page } = await watchedPage(browser, [host, new URL(issuer).host])
  const user = new ConsoleUser(page)
  await page.goto(`https://${host}/api/oidc/callback?code=other&state=other`)
  await user.sees('was not started in this browser')
  await user.follow('Log in with single sign-on')
  await page.locator('[name=login]').fill('u1')
  await page.locator('[name=password]').fill('x')
  await user.press('Sign-in')
  await user.press('Continue')
  await page.getByText('Live', { exact: true }).waitFor()
  t.equal(page.url(), `https://${host}/#/`)
  t.notMatch((await page.context().cookies()).map(({ name }) => name).join(), /skein/)
})
