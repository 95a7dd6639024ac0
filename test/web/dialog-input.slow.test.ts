// Goal: no dialog keeps its input after it has been cancelled, and destructive buttons are red.
// Method: in Chromium, change every field of every dialog, cancel, and open the dialog again.
import type { Locator } from 'playwright-core'
import t from 'tap'
import { browserFor, watchedPage } from './browser.ts'
import { ConsoleUser } from './console-user.ts'
import { addDialogObjects, openersOn, pagesWithDialogs } from './dialogs.ts'
import { Harbour } from './harbour.ts'
import { servedHost } from './served.ts'
import { addContainers } from './simulated-containers.ts'

const harbour = await Harbour.start()
await addContainers(harbour)
await addDialogObjects(harbour)
const host = await servedHost(t, harbour)
const { page, faults } = await watchedPage(await browserFor(t), [host])
const { dialog } = new ConsoleUser(page)

const DESTRUCTIVE = /^(Remove|Prune|Revoke|Rotate|Kill|Restore…|Fail over|Roll back with data)/

interface Field {
  type: string
  value: string
  checked: boolean
  selectedIndex: number
  readonly length: number
  click(): void
  dispatchEvent(event: Event): void
}

const fields: Locator = dialog.locator(':is(input, select, textarea):not([type=file]):enabled')

async function values(): Promise<readonly string[]> {
  await page.locator('dialog[open]:not(:has(.loading))').waitFor()
  return fields.evaluateAll(all => (all as Field[]).map(each => `${each.value} ${each.checked}`))
}

/** Starts with the last field, because a choice can hide the fields after it. */
function changeAll(): Promise<void> {
  return fields.evaluateAll(async all => {
    for (const field of (all as Field[]).toReversed()) {
      if (/checkbox|radio/.test(field.type)) field.click()
      else {
        if (field.type === 'select-one') field.selectedIndex = field.length - 1
        else field.value = '7'
        for (const type of ['input', 'change']) field.dispatchEvent(new Event(type))
      }
      await new Promise(resolve => setTimeout(resolve))
    }
  })
}

t.test('every dialog opens with its initial values after it was cancelled', async t => {
  const seen = new Set<string>()
  const changed: string[] = []
  for (const path of pagesWithDialogs(harbour)) {
    await page.goto(`http://${host}/#${path}`)
    await page.reload()
    await page.locator('main:has(h1):not(:has(.loading))').waitFor()
    const plain = page.locator('main button:not(.risky)').filter({ hasText: DESTRUCTIVE })
    t.same(await plain.allTextContents(), [], `${path}: destructive buttons`)
    for (const opener of await openersOn(page)) {
      const name = `${path.split('/')[1]}-${opener.name}`
      if (seen.has(name)) continue
      seen.add(name)
      await opener.click()
      const initial = await values()
      if (initial.length > 0) {
        await changeAll()
        if (String(await values()) !== String(initial)) changed.push(name)
        await dialog.getByRole('button', { name: 'Cancel', exact: true }).click()
        await dialog.waitFor({ state: 'detached' })
        await opener.click()
        t.same(await values(), initial, name)
      }
      await page.keyboard.press('Escape')
      await dialog.waitFor({ state: 'detached' })
    }
  }
  t.ok(changed.length >= 25, `${changed.length} dialogs had their input changed`)
  t.same(faults, [])
})
