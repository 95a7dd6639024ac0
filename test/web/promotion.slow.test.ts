// Goal: the console promotes another stack's images, and only those that its plan has shown.
// Method: build two stacks with the CLI on simulated nodes, and then drive Chromium.
import { join } from 'node:path'
import t from 'tap'
import { versionOf } from '../../services/docker/images/version.ts'
import { SimulatedBuilder } from '../histories/builder.ts'
import { SimulatedCluster } from '../histories/cluster.ts'
import { browserFor, watchedPage } from './browser.ts'
import { ConsoleUser } from './console-user.ts'
import { servedSimulation } from './served-simulation.ts'

const cluster = await SimulatedCluster.start({ nodes: [{}], isRemote: true })
const builder = new SimulatedBuilder(cluster)
for (const [stack, source, url] of [
  ['shop', 'live', 'shop.test'],
  ['staging', 'tested', 'shop.test'],
  ['demo', 'demo', 'demo.test'],
] as const) {
  const file = `services: { web: { build: { context: ., args: { URL: ${url} } } } }`
  cluster.write({ 'compose.yml': file, source })
  await cluster.skein('deploy', '--name', stack, '-f', join(cluster.project, 'compose.yml'))
}
const host = await servedSimulation(t, cluster)
const { page } = await watchedPage(await browserFor(t), [host])
const user = new ConsoleUser(page)
const running = (): string | undefined => {
  const { spec } = cluster.store.view(tx => tx.resolve('service', 'shop_web'))
  return builder.textOf(versionOf(spec?.task?.container))
}

t.test('the editor plans a promotion, and the history records it', async t => {
  await page.goto(`http://${host}/#/stacks/shop/edit`)
  const choice = page.getByLabel('Images from')
  await choice.selectOption('demo')
  t.strictSame(await choice.getByRole('option').allTextContents(), [
    'This file',
    'Stack demo',
    'Stack staging',
  ])
  await user.press('Plan')
  await user.sees(/other build arguments .*\(URL\)/)

  await choice.selectOption('staging')
  await user.press('Plan')
  await user.sees('image from stack staging')
  await user.sees('skein deploy --name shop --images-from staging')
  t.equal(running(), 'live')
  await user.press('Deploy')
  await user.sees('Images from staging (revision 1)')
  t.equal(running(), 'tested')
})
