// Goal: an open tab follows a change to its user's roles.
// Method: log in with Chromium to the HTTPS API, which authorizes and filters as a manager does.
import { Registry } from 'prom-client'
import t from 'tap'
import { consoleSite } from '../../daemon/api/console/site.ts'
import { make } from '../../proto/codec.ts'
import { v1 } from '../../proto/index.ts'
import { systemClock } from '../../runtime/clock.ts'
import { silentLog } from '../../runtime/log.ts'
import { STACK_LABEL } from '../../services/project/compose-project.ts'
import { ROOT, startHttpsApi } from '../daemon/api/https/fixture.ts'
import { browserFor, watchedPage } from './browser.ts'
import { ConsoleUser } from './console-user.ts'
import { serveTls } from './served-tls.ts'

const PASSWORD = 'correct horse battery'
const OFFLINE = ['--no-proxy-server', '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1']
const browser = await browserFor(t, undefined, ['--ignore-certificate-errors', ...OFFLINE])

for (const hasWorker of [true, false])
  t.test(
    `stacks and buttons follow the roles, ${hasWorker ? 'with' : 'without'} a worker`,
    async t => {
      const { port, store, access, roleOf } = await startHttpsApi(t, undefined, calls => {
        const site = consoleSite({
          calls,
          clock: systemClock,
          log: silentLog,
          registry: new Registry(),
        })
        t.teardown(() => site.close())
        return site
      })
      await store.update(tx => {
        // The console would contact the fixture's manager by its host name.
        for (const { id } of tx.list('node')) tx.delete('node', id)
        for (const stack of ['shop', 'blog']) {
          const annotations = { name: `${stack}_web`, labels: { [STACK_LABEL]: stack } }
          const spec = { annotations, task: { container: { image: 'web:1' } }, replicated: {} }
          tx.create('service', make(v1.Service, { id: stack, spec }))
        }
      })
      await roleOf('shop-viewer', ['view'], ['shop'])
      await roleOf('blog-deployer', ['view', 'deploy'], ['blog'])
      const spec = { annotations: { name: 'bob' }, roles: ['shop-viewer'] }
      await access.createUser(make(v1.CreateUserRequest, { spec, password: PASSWORD }), ROOT)

      const host = `127.0.0.1:${await serveTls(t, port)}`
      const { page, faults } = await watchedPage(browser, [host])
      t.teardown(() => page.context().close())
      if (!hasWorker) await page.addInitScript('delete globalThis.SharedWorker')
      const user = new ConsoleUser(page)
      await user.logIn(`https://${host}/#/stacks`, 'bob', PASSWORD)
      await user.row('shop').waitFor()
      t.same(await user.offered(), [])

      const { id, meta } = store.view(tx => tx.resolve('user', 'bob'))
      const update = { id, specVersion: meta?.specVersion ?? 0 }
      const changed = { ...spec, roles: ['blog-deployer'] }
      await access.updateUser(make(v1.UpdateUserRequest, { ...update, spec: changed }), ROOT)
      await user.row('blog').waitFor()
      t.equal(await user.row('shop').count(), 0)
      t.match((await user.offered()).join(), 'Deploy a stack')
      t.same(faults, [])
    },
  )
