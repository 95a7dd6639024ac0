// Goal: the console saves what the user entered, and ignores none of it.
// Method: paste from the clipboard in Chromium, and read what an in-process cluster has stored.
import type { Locator } from 'playwright-core'
import t from 'tap'
import { MountType } from '../../proto/index.ts'
import { browserFor, watchedPage } from './browser.ts'
import { ConsoleUser } from './console-user.ts'
import { Harbour } from './harbour.ts'
import { servedHost } from './served.ts'

const PEM = '-----BEGIN KEY-----\nMIIB\nAQ==\n-----END KEY-----\n'

const harbour = await Harbour.bare()
const host = await servedHost(t, harbour)
const { page, faults } = await watchedPage(await browserFor(t), [host], {
  permissions: ['clipboard-read', 'clipboard-write'],
})
const user = new ConsoleUser(page)
const field = (label: string) => page.getByLabel(label, { exact: true }).last()
const stored = (name: string) => harbour.world.store.view(tx => tx.byName('service', name)[0])
const containerOf = (name: string) => stored(name)?.spec?.task?.container

async function open(path: string): Promise<void> {
  await page.goto('about:blank')
  await page.goto(`http://${host}/#${path}`)
}

async function paste(text: string, into: Locator): Promise<void> {
  await into.focus()
  await page.evaluate(`navigator.clipboard.writeText(${JSON.stringify(text)})`)
  await page.keyboard.press('Control+V')
}

/** Creates or updates a service, as another user would. */
async function store(name: string, container: object): Promise<void> {
  const { id, meta } = stored(name) ?? {}
  const spec = { annotations: { name }, task: { container: { image: 'app:1', ...container } } }
  await page.request.post(`http://${host}/api/call/Control/${id ? 'update' : 'create'}Service`, {
    data: { id, specVersion: meta?.specVersion, spec },
    failOnStatusCode: true,
  })
}

async function save(name: string, button = 'Save changes'): Promise<void> {
  await user.press(button)
  await page.getByRole('heading', { name, exact: true }).waitFor()
}

t.test('a value that is pasted into a masked field keeps its lines, and stays masked', async t => {
  await open('/new/services')
  await user.fill({ Name: 'tls', Image: 'app:1' })
  for (const [name, text] of Object.entries({ LF: PEM, CRLF: PEM.replaceAll('\n', '\r\n') })) {
    await user.press('Add variable')
    await page.locator('.entry input:focus').fill(name)
    await field('Value').fill('<>')
    await page.keyboard.press('ArrowLeft')
    await paste(text, field('Value'))
    await page.keyboard.type('end')
  }
  const mask = "getComputedStyle(document.activeElement).getPropertyValue('-webkit-text-security')"
  t.equal(await page.evaluate(mask), 'disc')
  t.notMatch(await page.locator('main').innerText(), 'MIIB')
  await paste("sh -c 'one\ntwo'", field('Command'))
  await paste('one\ntwo', field('Health check command'))
  await save('tls', 'Create service')
  t.match(containerOf('tls'), { args: ['sh', '-c', 'one\ntwo'] })
  t.same(containerOf('tls')?.healthcheck?.test, ['CMD-SHELL', 'one\ntwo'])
  t.same(containerOf('tls')?.env, [`LF=<${PEM}end>`, `CRLF=<${PEM}end>`])
})

t.test('editing a stored value keeps its line endings', async t => {
  await store('mail', { env: ['HEADERS=a\r\nb\nc\r\nd'] })
  await open('/services/mail/edit')
  await user.press('Reveal values')
  await field('Value').focus()
  for (const key of ['Control+Home', 'ArrowDown', 'x', 'y', 'Control+End', 'z'])
    await page.keyboard.press(key)
  await save('mail')
  t.same(containerOf('mail')?.env, ['HEADERS=a\r\nxyb\nc\r\ndz'])
})

t.test('a credential in a dialog keeps its lines', async t => {
  await open('/images')
  await user.press('Pull image')
  await user.dialog.getByRole('checkbox').last().check()
  await paste('{\n"key": 1\n}', field('Password or token'))
  t.equal(await field('Password or token').inputValue(), '{\n"key": 1\n}')
})

t.test('a field for one line refuses several, instead of joining them', async t => {
  const problemOf = (input: Locator): Promise<string> =>
    input.evaluate(each => (each as unknown as { validationMessage: string }).validationMessage)
  for (const [path, button, label] of [
    ['/secrets', 'Create secret', 'Name'],
    ['/people', 'Create user', 'Password'],
    ['/alerts', 'Add channel', 'URL'],
    ['/new/services', '', 'Image'],
  ] as const) {
    await open(path)
    if (button) await user.press(button)
    await paste('one\r\ntwo', field(label))
    t.equal(await field(label).inputValue(), '', label)
    t.match(await problemOf(field(label)), 'only one line')
    await paste('one\r\n', field(label))
    t.same([await field(label).inputValue(), await problemOf(field(label))], ['one', ''])
    await field(label).clear()
  }
})

t.test('a merge leaves one row for each key, and applies both changes to it', async t => {
  const mount = { type: MountType.VOLUME, source: 'old', target: '/data' }
  await store('shop', { env: ['GONE=1', 'BOTH=1'], mounts: [mount] })
  await open('/services/shop/edit')
  await user.fill({ Value: 'mine' })
  await user.press('Remove variable 1')
  await user.press('Add variable')
  await page.locator('.entry input:focus').fill('ADDED')
  await user.fill({ Value: 'mine' })
  await field('Read-only').check()
  await store('shop', {
    env: ['GONE=theirs', 'BOTH=theirs', 'ADDED=theirs', 'OTHER=theirs'],
    mounts: [{ ...mount, source: 'new', volumeLabels: { a: 'b' } }],
  })
  await user.press('Merge with my changes')
  t.equal(await page.locator('.entry.env').count(), 3)
  await save('shop')
  t.same(containerOf('shop')?.env.toSorted(), ['ADDED=mine', 'BOTH=mine', 'OTHER=theirs'])
  t.equal(containerOf('shop')?.mounts.length, 1)
  t.match(containerOf('shop')?.mounts, [
    { source: 'new', readOnly: true, volumeLabels: { a: 'b' } },
  ])
})

t.test('the stack editor does not change the size of other fields', async t => {
  const height = async () => (await field('Image').boundingBox())?.height
  await open('/new/services')
  const before = await height()
  await page.goto(`http://${host}/#/new/stacks`)
  await page.getByLabel('Compose file').last().waitFor()
  await page.goto(`http://${host}/#/new/services`)
  t.equal(await height(), before)
})

t.test('a stack and a service that are named "new" have pages', async t => {
  await harbour.deploy('name: new\nservices:\n  web:\n    image: app:1\n')
  await store('new', {})
  for (const [list, link, form] of [
    ['Stacks', /^Deploy/, 'Deploy a stack'],
    ['Services', /^Create/, 'Create a service'],
  ] as const) {
    await open(`/${list.toLowerCase()}/new`)
    t.equal(await page.locator('h1:not(:has-text("Connecting"))').innerText(), 'new')
    await user.open(list)
    await page.getByRole('main').getByRole('link', { name: link }).first().click()
    await user.heading(form)
  }
  t.same(faults, [])
})
