// Goal: a dialog keeps what others have changed while it was open, and removes only what it listed.
// Method: use the dialogs in Chromium, and change the in-process cluster between two clicks.
import t from 'tap'
import type { DockerApiCall } from '../../daemon/api/docker/call.ts'
import { Router } from '../../daemon/api/http/router.ts'
import { make } from '../../proto/codec.ts'
import { v1 } from '../../proto/index.ts'
import { rig } from '../daemon/api/docker/engines.ts'
import { browserFor, watchedPage } from './browser.ts'
import { ConsoleUser } from './console-user.ts'
import { Harbour } from './harbour.ts'
import { servedHost } from './served.ts'

const harbour = await Harbour.bare()
const { store } = harbour.world
const host = await servedHost(t, harbour)
const { page } = await watchedPage(await browserFor(t), [host])
const user = new ConsoleUser(page)
const { dialog } = user

t.test('labels that change elsewhere are kept, before and during an edit', async t => {
  const setLabels = (labels: Record<string, string>): Promise<void> =>
    store.update(tx => {
      const node = tx.resolve('node', 'h1')
      const spec = make(v1.NodeSpec, { ...node.spec, annotations: { name: 'h1', labels } })
      tx.update('node', { ...node, spec }, { spec: true })
    })
  await setLabels({ old: '1', zone: 'a' })
  await page.goto(`http://${host}/#/nodes/h1`)
  await user.sees('old=1')
  await setLabels({ old: '1', zone: 'a', early: '1', mine: '1' })
  await user.sees('early=1')
  await user.press('Labels…')
  const text = dialog.getByRole('textbox')
  const edited = (await text.inputValue()).replace('mine=1', 'ssd=1').replace('zone=a', 'zone=b')
  await text.fill(edited)
  await setLabels({ zone: 'c', early: '1', mine: '1', late: '1' })
  await page.getByText('late=1').first().waitFor()
  await user.confirm('Save')
  const { labels } = store.view(tx => tx.resolve('node', 'h1')).spec?.annotations ?? {}
  t.same(labels, { zone: 'b', early: '1', late: '1', ssd: '1' })
})

t.test('saving a user or a role does not restore access that was revoked', async t => {
  const aRole = (stacks: string[]) =>
    make(v1.RoleSpec, { annotations: { name: 'crew' }, rights: ['view'], stacks })
  const aUser = (roles: string[]) => make(v1.UserSpec, { annotations: { name: 'bob' }, roles })
  await store.update(tx => {
    tx.create('role', make(v1.Role, { id: 'crew', spec: aRole(['shop', 'bank']) }))
    tx.create('user', make(v1.User, { id: 'bob', spec: aUser(['viewer', 'deployer']) }))
  })
  await page.goto(`http://${host}/#/people`)

  await user.press('Roles…', user.row('bob'))
  await dialog.getByRole('checkbox', { name: 'crew' }).check()
  await store.update(tx =>
    tx.update('user', { ...tx.resolve('user', 'bob'), spec: aUser(['viewer']) }, { spec: true }),
  )
  await t.rejects(user.confirm('Save'), /changed elsewhere, so nothing was saved/)
  await dialog.getByRole('checkbox', { name: /^deployer/, checked: false }).waitFor()
  await user.press('Save', dialog)
  await dialog.waitFor({ state: 'detached' })
  t.same(store.view(tx => tx.resolve('user', 'bob')).spec?.roles.toSorted(), ['crew', 'viewer'])

  await user.press('Edit…', page.getByRole('table', { name: 'Roles' }))
  await dialog.getByLabel('Stacks').fill('shop, bank, blog')
  await store.update(tx =>
    tx.update('role', { ...tx.resolve('role', 'crew'), spec: aRole(['shop']) }, { spec: true }),
  )
  await t.rejects(user.confirm('Save'), /changed elsewhere, so nothing was saved/)
  await dialog.getByText('bank').waitFor({ state: 'detached' })
  await user.press('Save', dialog)
  await dialog.waitFor({ state: 'detached' })
  t.same(store.view(tx => tx.resolve('role', 'crew')).spec?.stacks, ['shop', 'blog'])
})

t.test('a prune asks again if it would remove an image that it did not list', async t => {
  const image = (tag: string) => ({
    Id: tag,
    RepoTags: [tag],
    Size: 1,
    SharedSize: 0,
    Containers: 0,
  })
  const Images = [image('old:1')]
  const engines = await rig(t, {
    m1: line => ({ json: line.startsWith('GET /images/json') ? [] : { Images } }),
  })
  const router = new Router(engines.routes)
  const docker = async (call: DockerApiCall) =>
    router.find(call.method, call.path).route.handle(call)
  Object.assign(harbour.calls, { docker })
  await page.goto(`http://${host}/#/images`)
  await user.press('Prune…')
  await user.sees('old:1', dialog)
  Images.push(image('built:1'))
  await t.rejects(user.confirm('Prune'), /The plan has changed since it was shown/)
  await user.sees('built:1', dialog)
  t.notMatch(engines.asked.join(), '/images/prune')
  await user.press('Prune', dialog)
  await dialog.waitFor({ state: 'detached' })
  t.match(engines.asked.join(), '/images/prune')
})
