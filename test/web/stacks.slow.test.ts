// Goal: the stack editor keeps a file as it was uploaded, masks its variables, and never discards
// an edit without asking. The stack page shows and controls the whole application.
// Method: drive the editor in Chromium against an in-process cluster.
import t from 'tap'
import { make } from '../../proto/codec.ts'
import { v1 } from '../../proto/index.ts'
import { browserFor, watchedPage } from './browser.ts'
import { Harbour } from './harbour.ts'
import { servedHost } from './served.ts'

const harbour = await Harbour.bare()
const host = await servedHost(t, harbour)
const { page, faults } = await watchedPage(await browserFor(t), [host])

const FILE = '# Notes für alle\nname: note\nservices:\n  pad:\n    image: pad:${TAG}\n'
const press = (name: string): Promise<void> =>
  page.getByRole('button', { name, exact: true }).click()
const heading = (name: string): Promise<void> =>
  page.getByRole('heading', { name, exact: true }).waitFor()
const editor = page.getByRole('textbox', { name: 'Compose file' })

async function upload(button: string, buffer: Buffer): Promise<void> {
  const [chooser] = await Promise.all([page.waitForEvent('filechooser'), press(button)])
  await chooser.setFiles({ name: 'file.txt', mimeType: 'text/plain', buffer })
}

async function drop(files: Record<string, string>): Promise<void> {
  const dataTransfer = await page.evaluateHandle(`{
    const data = new DataTransfer()
    for (const [name, text] of ${JSON.stringify(Object.entries(files))}) data.items.add(new File([text], name))
    data
  }`)
  await editor.dispatchEvent('drop', { dataTransfer })
}

t.test('an uploaded file comes back as it was written', async t => {
  await page.goto(`http://${host}/#/new/stacks`)
  await upload('Upload file', Buffer.from(`\ufeff${FILE.replaceAll('\n', '\r\n')}`, 'utf16le'))
  await upload('Upload .env', Buffer.from('\ufeffTAG=1\r\nKEY="hunter\r\nsecond="\r\n'))
  await page.getByText('KEY=••••••••').waitFor()
  await page.getByText('# Notes für alle').waitFor()
  t.notMatch(await page.content(), /hunter|second=/)
  await press('Plan')
  await press('Deploy')
  await heading('note')
  await page.getByRole('link', { name: 'Edit' }).click()
  await page.getByText('# Notes für alle').waitFor()
  await press('Reveal values')
  const variables = page.getByRole('textbox', { name: 'Variables' })
  t.equal(await variables.inputValue(), 'TAG=1\nKEY="hunter\nsecond="\n')
  await variables.fill('TAG=2')
  await press('Plan')
  await page.getByText('image: pad:1 → pad:2').waitFor()
})

t.test('every way out asks first', async t => {
  const here = page.url()
  for (const leave of [
    () => page.getByRole('link', { name: 'Services', exact: true }).click(),
    () => page.evaluate('history.back()'),
    () => page.getByRole('heading', { name: 'Edit note' }).pressSequentially('gn'),
    () => press('Log out'),
    () => drop({ '.env': 'TAG=3' }),
  ]) {
    await leave()
    await press('Keep editing')
    t.equal(page.url(), here)
    t.equal(await page.getByRole('textbox', { name: 'Variables' }).inputValue(), 'TAG=2')
  }
  await drop({ 'compose.yml': `${FILE}# dropped`, 'prod.env': 'TAG=3' })
  await press('Discard changes')
  await page.getByText('# dropped').waitFor()
  await page.getByRole('link', { name: 'Services', exact: true }).click()
  await press('Discard changes')
  await heading('Services')
})

t.test('the editor reports changes that were made outside the file', async t => {
  await harbour.world.store.update(tx => {
    const [service] = tx.byName('service', 'note_pad')
    if (service?.spec?.mode !== 'replicated') throw new Error('note_pad is not deployed')
    const spec = { ...service.spec, replicated: { replicas: 3 } }
    tx.update('service', { ...service, spec }, { spec: true })
  })
  await page.goto(`http://${host}/#/stacks/note/edit`)
  await page.getByText('Changed outside this file: service note_pad').waitFor()
  await press('Plan')
  await page.getByText('replicas: 3 → 1').waitFor()
  await press('Use a generated file')
  await press('Plan')
  await heading('No changes')
  t.same(faults, [])
})

t.test('the stack page is the home of an application, and stops and starts it', async t => {
  const file = `name: blog
services:
  web:
    image: blog:1
    volumes: ['data:/data']
    x-skein: { routes: [{ host: blog.example.test, port: 80 }] }
volumes:
  data:
`
  const dialog = page.getByRole('dialog')
  const confirm = async (verb: string): Promise<void> => {
    await press(`${verb}…`)
    await dialog.getByRole('button', { name: verb, exact: true }).click()
    await dialog.waitFor({ state: 'hidden' })
    await harbour.world.run(30_000)
  }
  const spec = { annotations: { name: 'ingress' }, driver: 'overlay', ingress: true }
  await harbour.world.store.update(tx =>
    tx.create('network', make(v1.Network, { id: 'ingress', spec })),
  )
  await page.reload()
  await page.goto(`http://${host}/#/new/stacks`)
  await upload('Upload file', Buffer.from(file))
  await press('Plan')
  await press('Deploy')
  await heading('blog')
  await harbour.world.run(30_000)
  await page.getByRole('link', { name: 'blog.example.test' }).waitFor()
  await page.getByRole('link', { name: 'blog_data' }).first().waitFor()
  await page.getByText('1/1').waitFor()
  await confirm('Stop')
  await page.getByText('Stopped', { exact: true }).waitFor()
  t.equal(await page.getByRole('button', { name: 'Restart…' }).count(), 0)
  await confirm('Start')
  await page.getByText('1/1').waitFor()
  await confirm('Restart')
  t.equal(
    harbour.world.store.view(tx => tx.resolve('service', 'blog_web').spec?.task?.forceUpdate),
    1,
  )
  await page.getByRole('link', { name: 'blog_web', exact: true }).first().click()
  await press('Scale…')
  await dialog.getByText('The next deploy of the stack blog undoes this change').waitFor()
  await page.goto(`http://${host}/#/containers`)
  await page.getByText(/other containers? belongs? to services/).waitFor()
  t.same(faults, [])
})

t.test('the plan for a new stack says if its name is in use', async t => {
  await page.goto(`http://${host}/#/new/stacks`)
  await upload('Upload file', Buffer.from('name: blog\nservices: { extra: { image: "pad:1" } }'))
  await press('Plan')
  await t.resolves(page.getByText('The stack blog already exists').waitFor())
})
