// Finds and opens the console's dialogs on the simulated cluster, for the screenshots.
import type { Page } from 'playwright-core'
import { make } from '../../proto/codec.ts'
import { CredentialKind, NodeAvailability, v1 } from '../../proto/index.ts'
import { LETS_ENCRYPT } from '../../services/routes/acme-directory.ts'
import { ConsoleUser } from './console-user.ts'
import type { Harbour } from './harbour.ts'
import { pagesOf } from './pages.ts'

const HOUR_MS = 3_600_000
/** The labels of the buttons that open a dialog. Links to forms have similar labels. */
const OPENER = /…$|^(Create \w+|Add (route|channel)|Pull image)$/

/** The steps that lead from a freshly loaded page to a dialog. */
export type Steps = (user: ConsoleUser) => Promise<void>

/** The dialogs that take more than one click to reach, or that have no ordinary button. */
export const OTHER_DIALOGS: readonly (readonly [name: string, path: string, steps: Steps])[] = [
  ['shortcuts', '/', user => user.page.keyboard.press('?')],
  ['search', '/', user => search(user, '')],
  ['search-results', '/', user => search(user, 'shop')],
  ['search-nothing', '/', user => search(user, 'nothing')],
  ['config', '/secrets', user => user.page.getByRole('button', { name: 'shop_rates' }).click()],
  [
    'unsaved',
    '/new/services',
    async user => {
      await user.fill({ Image: 'nginx' })
      await user.follow('Services')
    },
  ],
  [
    'drain-with-data',
    '/nodes/h4',
    async user => {
      await user.press('Drain…')
      await user.dialog.getByLabel('Move the data').check()
    },
  ],
  [
    'rejected',
    '/networks',
    async user => {
      await user.press('Create network')
      await user.fill({ Name: 'back', Subnet: '10.20.0.0/99' }, user.dialog)
      await user.press('Create', user.dialog)
      await user.dialog.locator('[role=alert]:not(:empty)').waitFor()
    },
  ],
  [
    'new-token',
    '/people',
    async user => {
      await user.press('Create token')
      await user.fill({ Name: 'deploy' }, user.dialog)
      await user.press('Create', user.dialog)
      await user.sees('Copy the token now', user.dialog)
    },
  ],
]

async function search({ page, dialog }: ConsoleUser, query: string): Promise<void> {
  await page.keyboard.press('/')
  await dialog.locator('input').fill(query)
}

/** The pages to search for dialogs, after `addDialogObjects`. */
export function pagesWithDialogs(harbour: Harbour): readonly string[] {
  const paths = pagesOf(harbour).map(([path]) => path)
  const added = ['/nodes/h4', '/nodes/h5', '/nodes/h6', '/volumes/ledger', '/volumes/media']
  return [...paths.filter(path => !/^\/(shell|logs|new)|\/edit$/.test(path)), ...added]
}

/** A button that opens a dialog. Buttons that differ only in their table row have the same name. */
export interface Opener {
  readonly name: string
  click(): Promise<void>
}

/** Returns the enabled buttons on the page that open a dialog. */
export async function openersOn(page: Page): Promise<readonly Opener[]> {
  const buttons = page.locator('main button:enabled:visible').filter({ hasText: OPENER })
  const openers: Opener[] = []
  for (const button of await buttons.elementHandles()) {
    const [heading] = await button.$$('xpath=ancestor::section[1]//h2')
    const words = [await heading?.textContent(), await button.textContent()].join(' ')
    const name = words.toLowerCase().match(/[a-z]+/g) ?? []
    openers.push({ name: name.join('-'), click: () => button.click() })
  }
  return openers
}

/**
 * Adds the objects that some dialogs need, such as a lost volume. Stops the control loops first, so
 * that operations stay in progress.
 */
export async function addDialogObjects({ world }: Harbour): Promise<void> {
  await Promise.all(world.parts.loops.map(loop => loop.stop()))
  const nowMs = Date.now()
  const backup = { repository: 'offsite/shop', everyMs: HOUR_MS, succeededAtMs: nowMs }
  const named = (name: string, spec: object = {}) => ({
    id: name,
    spec: { annotations: { name }, ...spec },
  })
  await world.store.update(tx => {
    const cluster = tx.cluster()
    const acme = { directoryUrl: LETS_ENCRYPT, email: 'ops@example.com' }
    const target = { name: 'offsite', repository: 's3:https://s3.example.com/b', stacks: ['*'] }
    tx.update('cluster', {
      ...cluster,
      spec: make(v1.ClusterSpec, { ...cluster.spec, proxy: { acme } }),
      backup: make(v1.VolumeBackup, backup),
      backupTargets: [make(v1.BackupTarget, target)],
    })
    const on = (nodeId: string) => ({ copies: [{ nodeId }] })
    const move = { id: 'move', fromNodeId: 'h5', toNodeId: 'h2', startedAtMs: nowMs }
    for (const volume of [
      { ...named('archive'), ...on('h4') },
      { ...named('ledger'), ...on('h6'), backup },
      { ...named('media'), ...on('h5'), move },
      { ...named('uploads'), ...on('h4'), backup: { ...backup, runId: 'run', askedAtMs: nowMs } },
    ])
      tx.create('volume', make(v1.Volume, volume))
    const node = tx.get('node', 'h5')
    if (node)
      tx.update('node', {
        ...node,
        spec: make(v1.NodeSpec, { ...node.spec, availability: NodeAvailability.DRAIN }),
        drain: make(v1.NodeDrain, { startedAtMs: nowMs, volumeIds: ['media'] }),
      })
    tx.create('network', make(v1.Network, named('spare', { driver: 'overlay' })))
    tx.create('secret', make(v1.Secret, named('unused')))
    tx.create('role', make(v1.Role, named('crew', { rights: ['view'], stacks: ['shop'] })))
    tx.create('user', make(v1.User, named('bob', { roles: ['viewer'] })))
    const token = named('ci', { kind: CredentialKind.TOKEN, roles: ['deployer'] })
    tx.create('credential', make(v1.Credential, token))
  })
}
