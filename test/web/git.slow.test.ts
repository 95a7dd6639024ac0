// Goal: a Git link can be created, found and managed in the console, even before it has a stack.
// Method: use the dialogs in Chromium against an in-process cluster, and read and write its store.
import t from 'tap'
import { OutputTail } from '../../manager/git/output.ts'
import { make } from '../../proto/codec.ts'
import { type GitLink, GitState, v1 } from '../../proto/index.ts'
import { aHistory } from '../manager/git/history.ts'
import { World } from '../manager/world.ts'
import { accessibilityViolations, browserFor, watchedPage } from './browser.ts'
import { ConsoleUser } from './console-user.ts'
import { Harbour } from './harbour.ts'
import { MARKUP } from './harbour-stacks.ts'
import { servedHost } from './served.ts'

const URL = 'https://git.example.com/acme/blog.git'
const STARTED_MS = Date.now()

const { history } = await aHistory(t, new World().deps)
const harbour = await Harbour.start(history)
const { store } = harbour.world
const host = await servedHost(t, harbour)
const { page, faults } = await watchedPage(await browserFor(t), [host], { bypassCSP: true })
const user = new ConsoleUser(page)
const { dialog } = user
const links = (): readonly GitLink[] => store.view(tx => tx.list('link'))

async function link(stack: string): Promise<void> {
  await page.goto(`http://${host}/#/stacks`)
  await user.press('Deploy from Git')
  const fields = { 'Stack name': stack, 'Repository URL': ` ${URL} ` }
  await user.fill({ ...fields, 'Access token': 'hush-token', Variables: 'A=hush-value\nB=2' })
  await user.press('Save and deploy', dialog)
}

t.test('a new link shows its webhook secret once, and never its credentials', async t => {
  await link('blog')
  const shown = await page.getByRole('dialog', { name: 'Set up the repository' }).textContent()
  const [{ id, secrets }] = links() as [GitLink]
  const variables = { A: 'hush-value', B: '2' }
  t.has(links(), [{ spec: { url: URL }, secrets: { token: 'hush-token', variables } }])
  t.match(shown, `${host}/api/git/${id}/webhook`)
  t.match(shown, secrets?.webhookSecret || 'no secret')
  await user.press('Close', dialog)
  await user.heading('blog')
  await user.sees('A, B')
  t.notMatch(await page.content(), 'hush')
  t.notMatch(await page.content(), secrets?.webhookSecret)
})

t.test('the dialog neither replaces a link nor truncates a value', async t => {
  await link('blog')
  await user.sees('already has a link', dialog)
  await user.fill({ 'Stack name': 'wiki', Variables: 'PASSWORD=pa$word' })
  await user.press('Save and deploy', dialog)
  await user.sees('single quotes', dialog)
  await user.press('Cancel', dialog)
  t.has(links(), [{ generation: 1 }])
})

t.test('a link whose first deploy failed is reachable from the list and its problem', async t => {
  const commit = 'c0ffee1'.padEnd(40, '0')
  const failure = { state: GitState.GIT_REJECTED, message: 'no compose file', output: [MARKUP] }
  const attempt = make(v1.GitAttempt, { number: 1, commit, subject: MARKUP, ...failure })
  await store.update(tx => tx.update('link', { ...(links()[0] as GitLink), head: commit, attempt }))
  await user.sees('rejected', user.row('blog'))
  await user.open('Overview')
  const problem = page.getByRole('listitem').filter({ hasText: 'could not deploy commit' })
  await problem.getByRole('link', { name: 'blog' }).click()
  await user.sees('Commit c0ffee1 rejected: no compose file')
  await user.press('Log')
  await user.sees('<img src=x', dialog.getByLabel('Output'))
  t.same(await accessibilityViolations(page), [])
  await user.press('Close', dialog)
})

t.test('a viewer sees the link, but neither its actions nor its output', async t => {
  const viewer = new ConsoleUser(await page.context().newPage())
  await viewer.page.route('**/api/session', async route => {
    const grants = [{ rights: ['view'], stacks: ['*'], domains: [] }]
    await route.fulfill({ json: { ...(await (await route.fetch()).json()), grants } })
  })
  await viewer.page.goto(`http://${host}/#/stacks/blog`)
  await viewer.sees('c0ffee1', viewer.page.getByRole('table', { name: 'Deploys' }))
  t.same(await viewer.offered(), [])
  await viewer.page.close()
})

t.test('a link can be edited, synced, paused, resumed and removed', async t => {
  const act = async (verb: string): Promise<void> => {
    await user.press(`${verb}…`)
    await user.confirm(verb)
  }
  await user.press('Edit link…')
  await user.fill({ Branch: 'live' })
  await dialog.getByRole('checkbox', { name: 'B', exact: true }).check()
  await user.confirm('Save and deploy')
  t.has(links(), [{ spec: { branch: 'live' }, secrets: { token: 'hush-token' } }])
  t.same(links()[0]?.secrets?.variables, { A: 'hush-value' })
  await act('Sync')
  t.has(links(), [{ generation: 3 }])
  await act('Pause')
  await user.sees('Paused: ')
  await act('Resume')
  t.has(links(), [{ paused: '' }])
  await act('Unlink')
  await user.sees('This stack has no services')
  t.same(links(), [])
})

t.test('the editor of a linked stack says that the next commit replaces a change', async t => {
  await link('shop')
  await user.sees('stack shop already exists', dialog)
  await user.press('Close', dialog)
  await user.heading('shop')
  await user.sees('Webhook URL')
  await user.follow('Edit')
  await user.sees('the next commit replaces this change')
  t.same(faults, [])
})

const commitOf = (number: number): string => `${number}c0ffee`.padEnd(40, '0')

/** Stores an attempt of shop, as a leader would. */
async function record(number: number, state: GitState, lines: number): Promise<void> {
  const [commit, subject] = [commitOf(number), `Fix the cart, part ${number}`]
  const fields = { number, commit, subject, state, generation: 1, startedAtMs: STARTED_MS }
  const change = { head: commit, deployedCommit: commitOf(7), attempt: make(v1.GitAttempt, fields) }
  await store.update(tx => tx.update('link', { ...(links()[0] as GitLink), ...change }))
  const output = new OutputTail()
  while (output.count < lines) output.add(`#${number} step ${output.count + 1}`)
  history.record(links()[0] as GitLink, output)
}

t.test('services come before the deploys, whose logs open at their end and follow it', async t => {
  for (let number = 1; number < 8; number++) await record(number, GitState.GIT_SUCCEEDED, 3)
  await record(8, GitState.GIT_DEPLOYING, 300)
  await page.goto(`http://${host}/#/stacks/shop`)
  await user.sees('part 8')
  const headings = await page.getByRole('heading', { level: 2 }).allTextContents()
  t.same(headings.slice(0, 2), ['Services', 'Deploys'])
  t.same(await accessibilityViolations(page), [])
  await user.press('Log')
  const output = dialog.getByLabel('Output')
  for (const lines of [300, 400]) {
    await record(8, GitState.GIT_DEPLOYING, lines)
    await user.sees(`#8 step ${lines}`, output)
    const [frame, text] = [await output.boundingBox(), await output.locator('pre').boundingBox()]
    const hiddenPx = text!.y + text!.height - frame!.y - frame!.height
    t.ok(text!.y < frame!.y && Math.abs(hiddenPx) < 2, `${hiddenPx} px are below the end`)
  }
  await user.press('Close', dialog)
  await user.press('Show all 8')
  await user.press('Log', user.row('1c0ffee'))
  await user.sees('#1 step 3', output)
  await user.press('Close', dialog)
})

t.test('a build can be cancelled, and an earlier commit deployed', async t => {
  await user.press('Cancel…')
  await user.confirm('End the attempt')
  await user.sees('cancelled', user.row('8c0ffee'))
  await user.press('Deploy this commit…', user.row('6c0ffee'))
  await user.confirm('Deploy this commit')
  t.has(links(), [{ pin: { commit: commitOf(6) } }])
  t.same(faults, [])
})
