// Goal: a user can create and edit a service by form, without losing an edit.
// Method: drive the form in Chromium against an in-process cluster, and read the stored specs.
import t from 'tap'
import { browserFor, watchedPage } from './browser.ts'
import { Harbour } from './harbour.ts'
import { servedHost } from './served.ts'

const harbour = await Harbour.bare()
const host = await servedHost(t, harbour)
const { page, faults } = await watchedPage(await browserFor(t), [host])
const field = (label: string) => page.getByLabel(label, { exact: true })
const click = (name: string) => page.getByRole('button', { name, exact: true }).click()
const stored = (name: string) => harbour.world.store.view(tx => tx.byName('service', name)[0])

t.test('creates a service with a network and a volume that do not exist yet', async t => {
  await page.goto(`http://${host}/#/new/services`)
  await field('Name').fill('db')
  await field('Stack').fill('blog')
  await click('Create service')
  await page.getByText('Enter an image').waitFor()
  await field('Image').fill('postgres:17')
  await click('Paste .env')
  await field('Contents of a .env file').fill('PASSWORD="s3 cret"')
  await click('Import variables')
  await click('Add volume')
  await field('Volume or host path').fill('blog_data')
  await field('Path in container').fill('/data')
  await page.getByText('Create network blog_default').waitFor()
  t.notMatch(await page.locator('main').innerText(), 's3 cret')
  await click('Create service')
  await page.getByRole('heading', { name: 'blog_db' }).waitFor()
  t.match(stored('blog_db'), {
    owner: 'blog',
    spec: { task: { container: { env: ['PASSWORD=s3 cret'] }, networks: [{ aliases: ['db'] }] } },
  })
})

t.test('a form that was opened at a variable can be left if it is untouched', async t => {
  await page.goto(`http://${host}/#/services/blog_db/edit?env=QUEUE_URL`)
  await page.getByText('Add variable QUEUE_URL').waitFor()
  await page.getByRole('link', { name: 'Cancel' }).click()
  await page.getByRole('heading', { name: 'blog_db', exact: true }).waitFor()
  t.equal(await page.getByRole('dialog').count(), 0)
})

t.test('sets a linked variable, despite a navigation and a concurrent change', async t => {
  await page.goto(`http://${host}/#/services/blog_db/edit?env=QUEUE_URL`)
  await page.locator('[id="field-env.1.value"]:focus').waitFor()
  await page.keyboard.type('amqp://queue')
  await page.getByText('All tasks are replaced').waitFor()
  await page.getByRole('link', { name: 'Cancel' }).click()
  await click('Keep editing')

  const { id, meta, spec } = stored('blog_db') ?? {}
  const scaled = {
    id,
    specVersion: meta?.specVersion,
    spec: { ...spec, replicated: { replicas: 3 } },
  }
  await page.request.post(`http://${host}/api/call/Control/updateService`, { data: scaled })
  await page.getByText('Replicas: 1 → 3').waitFor()
  await click('Merge with my changes')
  await click('Save changes')
  await page.getByRole('heading', { name: 'blog_db', exact: true }).waitFor()
  t.same(stored('blog_db')?.spec?.task?.container?.env, [
    'PASSWORD=s3 cret',
    'QUEUE_URL=amqp://queue',
  ])
  t.equal(stored('blog_db')?.spec?.replicated?.replicas, 3)
})

t.test("shows the manager's error and keeps the form", async t => {
  await page.goto(`http://${host}/#/new/services`)
  await field('Name').fill('blog_db')
  await field('Image').fill('nginx')
  await click('Create service')
  await page.getByRole('alert').getByText('blog_db').waitFor()
  t.equal(await field('Image').inputValue(), 'nginx')
  t.same(faults, [])
})
