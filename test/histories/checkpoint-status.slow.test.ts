// Goal: status, `why`, alerts and events lead from a failed release to its rollback with data.
// Method: run the real CLI against simulated nodes.
import t, { type Test } from 'tap'
import { changesAfter } from '../../manager/alerts/changes.ts'
import { TaskState } from '../../proto/index.ts'
import { StatusError } from '../../runtime/errors.ts'
import { aShop, type Shop, shopFile, WATCHED_MS } from './checkpoint-fixture.ts'

const UNDO = 'skein stack rollback --with-data app'

async function aFailedRelease(t: Test, ...flags: string[]): Promise<Shop> {
  const shop = await aShop(t)
  const { cluster } = shop
  for (const node of cluster.nodes)
    node.onReport = (task, state) => {
      if (state === TaskState.RUNNING && !/^(site|store):1/.test(task.spec?.container?.image ?? ''))
        cluster.clock.after(500, () => node.report(task, TaskState.FAILED))
    }
  t.not((await cluster.deploy(shopFile(2), ...flags)).exit, 0)
  await cluster.run(WATCHED_MS)
  return shop
}

async function output({ cluster }: Shop, command: string): Promise<string> {
  return (await cluster.skein(...command.split(' '))).output.replaceAll(/\s+/g, ' ')
}

const stackEvents = ({ cluster }: Shop): string[] =>
  cluster.store.events
    .filter(({ action }) => /^(checkpoint|data-rollback)/.test(action))
    .map(({ action, message }) => `${action}: ${message}`)

t.test('a failed release is undone with its data only if it has a checkpoint', async t => {
  const shop = await aFailedRelease(t, '--checkpoint')
  const [first] = (await shop.list()).checkpoints
  for (const command of ['status', 'why app_web', 'service ps app_web']) {
    t.match(await output(shop, command), UNDO, command)
    t.notMatch(await output(shop, command), /can use the data/, command)
  }
  await shop.cluster.deploy(shopFile(3), '--checkpoint')
  await shop.cluster.run(WATCHED_MS)
  t.match(await output(shop, 'status'), UNDO, 'a second failure returns to before the first')
  await output(shop, `stack checkpoint --remove ${first?.id} app`)
  t.match(await output(shop, 'status'), /can use the data, run: skein service rollback/)
  t.notMatch(await output(shop, 'why app_web'), /--with-data/)
})

t.test('a rollback that waits is reported with its cause and its way out', async t => {
  const shop = await aFailedRelease(t, '--checkpoint')
  const { cluster } = shop
  let isBroken = true
  for (const { checkpoints } of cluster.nodes.slice(1))
    checkpoints.onStep = step => {
      if (isBroken && step === 'EXCHANGE') throw new StatusError('Internal', 'disk error')
    }
  await shop.beginRollback()
  await cluster.run(30_000)
  const { problems } = await cluster.during(cluster.api.control.listProblems({}))
  t.match(problems, [{ code: 'data-rollback', severity: 'critical', stack: 'app' }])
  for (const command of ['status', 'why app_web']) {
    const text = await output(shop, command)
    t.match(text, /being rolled back with the data.*disk error.*stack rollback --cancel app/)
    t.notMatch(text, /stack start/)
  }
  await output(shop, 'stack rollback --cancel app')
  isBroken = false
  await shop.rollBack()
  t.notMatch(await output(shop, 'status'), /rolled back|rollback/)
  t.match(stackEvents(shop), [
    /^checkpoint: checkpoint \w+ of revision 1/,
    /^data-rollback-begin/,
    /^data-rollback-abandoned: .*cancelled/,
    /^data-rollback-begin/,
    /^data-rollback-complete: .*set aside as checkpoint \w+ in .*app_db/,
  ])
})

t.test('an atomic rollback on newer data advises the checkpoint until it is restored', async t => {
  const shop = await aFailedRelease(t, '--checkpoint', '--atomic')
  const { store } = shop.cluster
  t.match(await output(shop, 'status'), new RegExp(`were not undone.*${UNDO}`))
  const alerts = store.view(tx => changesAfter(tx, store.events, 0))
  t.match(alerts.find(({ item }) => item.code === 'rolled-back')?.item.remedy, UNDO)
  await shop.rollBack()
  t.notMatch(await output(shop, 'status'), /rolled back|rollback/)
})

t.test('disk pressure names the checkpoints, and their removal has an event', async t => {
  const shop = await aShop(t)
  const { cluster } = shop
  await shop.take()
  await shop.take()
  await cluster.store.update(tx => {
    const node = tx.resolve('node', 'n2')
    const description = node.description && { ...node.description, diskPressure: '2% free' }
    tx.update('node', { ...node, description })
  })
  await cluster.run(1_000)
  t.match(await output(shop, 'status'), 'it has checkpoints (stacks: app)')
  t.match(stackEvents(shop).at(-1), /^checkpoint-removed: .*node n2 is low on disk space/)
})
