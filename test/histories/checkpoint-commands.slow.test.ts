// Goal: the commands take, list and restore checkpoints, and say what they do beforehand.
// Method: run the real CLI against simulated nodes.
import t from 'tap'
import { Exit } from '../../cli/failure.ts'
import { TaskState } from '../../proto/index.ts'
import { StatusError } from '../../runtime/errors.ts'
import { composeText } from '../../services/compose/write/compose-text.ts'
import { readExportedStack } from '../../services/compose/write/stack-objects.ts'
import { aShop, type Shop, shopFile, WATCHED_MS } from './checkpoint-fixture.ts'
import { aCluster, STACK } from './cluster.ts'

const all = (value: string) => [value, value, value]
const withKey = (version: number, value = 'true') => ({
  'compose.yml': `x-skein: { checkpoint: ${value} }\n${shopFile(version)['compose.yml']}`,
})

function crashOn({ cluster }: Shop, image: string): void {
  for (const node of cluster.nodes)
    node.onReport = (task, state) => {
      if (state === TaskState.RUNNING && task.spec?.container?.image.startsWith(image))
        cluster.clock.after(500, () => node.report(task, TaskState.FAILED))
    }
}

/** Makes a step fail on n2 in a way that the leader retries, until the returned function is called. */
function stall({ cluster }: Shop, step: string): () => void {
  const checkpoints = cluster.nodes[1]?.checkpoints
  if (!checkpoints) throw new Error('the shop needs two nodes')
  checkpoints.onStep = name => {
    if (name === step) throw new StatusError('Unavailable', 'the engine is restarting')
  }
  return () => (checkpoints.onStep = () => undefined)
}

/** Returns the arguments of the command that follows `label` in the output. */
function advised(output: string, label: string): string[] {
  return new RegExp(`${label} +skein (.*)`).exec(output)?.[1]?.split(' ') ?? []
}

t.test('the printed commands undo a failed release, and then the rollback', async t => {
  const shop = await aShop(t)
  const { cluster } = shop
  await cluster.run(WATCHED_MS)
  crashOn(shop, 'site:2')
  const failed = await cluster.deploy(withKey(2))
  t.equal(failed.exit, Exit.PAUSED)
  t.match(failed.output, /Took checkpoint \w{8} of stack revision 1 \(3MB/)
  t.match(
    failed.output,
    /on the data; to roll back with data, run: skein stack rollback --checkpoint \w{8} app\n/,
  )
  shop.write('two')

  const command = advised(failed.output, 'with its data, run:')
  const unconfirmed = await cluster.skein(...command)
  t.match(unconfirmed.output, /discards everything written since .* ago\) to:\n {2}app_db on n2\n/)
  t.notMatch(unconfirmed.output, /no restart|Warning/)
  t.match(unconfirmed, { exit: Exit.FAILED, output: /no terminal/ })
  t.equal((await cluster.skein(...command, '--dry-run', '--yes')).exit, 0)
  const marked = await cluster.skein(...command, '--yes', '--fail-on', 'interruption')
  t.equal(marked.exit, Exit.MARKED)
  t.same(shop.read(), all('two'), 'nothing has changed yet')

  const undone = await cluster.skein(...advised(unconfirmed.output, 'the prompt, run:'))
  t.match(undone, { exit: 0, output: 'app is up.' })
  t.same([shop.read(), shop.images()], [all('one'), ['site:1', 'store:1']])
  const history = await cluster.skein('stack', 'history', '--format', '{{.Checkpoint}}', STACK)
  t.match(history.output, /^restored (\w{8})\ntook \1\n\n$/)
  const removal = await cluster.skein(...advised(undone.output, 'delete that data:'))
  t.match(removal, { exit: Exit.FAILED, output: /on n2 \(was app_db\).*no terminal/s })

  crashOn(shop, 'none')
  const redone = await cluster.skein(...advised(undone.output, 'undo this rollback:'), '--yes')
  t.equal(redone.exit, 0)
  t.same([shop.read(), shop.images()], [all('two'), ['site:2', 'store:1']])
  const removed = await cluster.skein('stack', 'rm', STACK)
  t.match(removed.output, /kept as volumes until you remove them.*skein volume ls --set-aside/)
})

t.test('the plan of a rollback with data says that every service stops', async t => {
  const cluster = await aCluster(t)
  const file = (version: number) => ({
    'compose.yml': `x-skein: { checkpoint: true }
services:
  db: { image: "store:1", volumes: ["db:/db"] }
  web: { image: "site:${version}", deploy: { update_config: { order: start-first } } }
volumes: { db: {} }`,
  })
  await cluster.deploy(file(1))
  await cluster.run(WATCHED_MS)
  t.match((await cluster.deploy(file(2))).output, /start-first; no interruption.*/)
  const plan = async (...flags: string[]) =>
    (await cluster.skein('stack', 'rollback', '--with-data', '--dry-run', ...flags, STACK)).output
  const text = await plan()
  t.notMatch(text, /start-first|no interruption|no working revision|app_db +unchanged/)
  for (const name of ['app_db', 'app_web'])
    t.match(
      text,
      new RegExp(`${name} .*replaced\\n +stop-first, because the whole stack stops; no`),
    )
  const json = await plan('--format', 'json')
  t.equal(json.match(/"Order":"stop-first","Interrupts":true/g)?.length, 2)

  await cluster.skein('stack', 'stop', STACK)
  const stopped = await plan()
  t.match(stopped, /stopped → running.*site:2 → site:1/s)
  t.notMatch(stopped, /stop-first|stack stops|interruption|All services/)
  const command = ['stack', 'rollback', '--with-data', '--yes', '--fail-on', 'interruption', STACK]
  t.match(await cluster.skein(...command), { exit: 0, output: 'app is up.' })
})

t.test('a failed revision is restored only on request, and with a warning', async t => {
  const shop = await aShop(t)
  const { cluster } = shop
  const stack = (...args: string[]) => cluster.skein('stack', ...args, STACK)
  await cluster.run(WATCHED_MS)
  crashOn(shop, 'site:2')
  await cluster.deploy(withKey(2))
  shop.write('damaged')
  await cluster.run(1_000)
  await cluster.deploy(withKey(22))
  const undone = await stack('rollback', '--with-data', '--yes')
  t.equal(undone.exit, 0)

  const again = await stack('rollback', '--with-data', '--yes')
  t.match(again, { exit: Exit.FAILED, output: 'has no checkpoint of a revision that succeeded' })
  t.same([shop.read(), shop.images()], [all('one'), ['site:1', 'store:1']])
  t.match((await stack('checkpoints')).output, /set aside +unknown +ready *\n.*3MB +ready *\n$/)

  const warning = /Warning: stack revision 2 did not succeed \(failed\)/
  const [, id = ''] = /(\w+) \(stack revision 2, failed\)/.exec(again.output) ?? []
  const chosen = advised(again.output.replace(' ID ', ` ${id} `), 'anyway, run:')
  t.match(await cluster.skein(...chosen, '--dry-run'), { exit: 0, output: warning })
  t.match((await stack('rollback', '--with-data', '--to=2', '--dry-run')).output, warning)
  const aside = await cluster.skein(...advised(undone.output, 'this rollback:'), '--dry-run')
  t.match(aside.output, 'This restores stack revision 3 with')
  t.notMatch(aside.output, 'did not succeed')

  const plan = async (version: number) =>
    (await cluster.deploy(withKey(version), '--dry-run')).output
  t.match(
    await plan(22),
    /app_web: image site:22 did not succeed in stack revision 3, which was rolled/,
  )
  t.match(await plan(2), /app_web: image site:2 did not succeed in stack revision 2/)
  for (const version of [1, 3]) t.notMatch(await plan(version), 'did not succeed in stack revision')
  t.equal((await cluster.deploy(withKey(3))).exit, 0)
  t.notMatch(await plan(2), 'did not succeed in stack revision')
})

t.test('without a good checkpoint, the printed commands specify one', async t => {
  const shop = await aShop(t)
  const { cluster } = shop
  await cluster.run(WATCHED_MS)
  crashOn(shop, 'site:2')
  await cluster.deploy(shopFile(2))
  const taken = await cluster.skein('stack', 'checkpoint', STACK)
  const failed = await cluster.deploy(withKey(22))
  await cluster.run(WATCHED_MS)
  t.notMatch(failed.output, /last working revision|--with-data app/)
  for (const command of [
    advised(taken.output, 'To restore it, run:'),
    advised(failed.output, 'from before this deploy, run:'),
  ])
    t.match(await cluster.skein(...command, '--dry-run'), { exit: 0, output: 'did not succeed' })
})

t.test('a failed repair without a new image prints the rollback with data too', async t => {
  const shop = await aShop(t)
  await shop.cluster.run(WATCHED_MS)
  crashOn(shop, 'site:2')
  await shop.cluster.deploy(withKey(2))
  const { exit, output } = await shop.cluster.deploy(withKey(2))
  t.equal(exit, Exit.PAUSED)
  t.notMatch(output, 'Took checkpoint')
  t.same(advised(output, 'its data, run:'), ['stack', 'rollback', '--with-data', STACK])
})

t.test('an atomic deploy that is rolled back prints the rollback with data', async t => {
  const shop = await aShop(t)
  await shop.cluster.run(WATCHED_MS)
  crashOn(shop, 'site:2')
  const { exit, output } = await shop.cluster.deploy(shopFile(2), '--atomic', '--checkpoint')
  t.equal(exit, Exit.ROLLED_BACK)
  shop.write('two')
  t.equal((await shop.cluster.skein(...advised(output, 'its data, run:'), '--yes')).exit, 0)
  t.same([shop.read(), shop.images()], [all('one'), ['site:1', 'store:1']])
})

t.test('the plan says what a checkpoint covers', async t => {
  const { cluster } = await aShop(t)
  const plan = async (files: Record<string, string>, ...flags: string[]) =>
    (await cluster.deploy(files, '--dry-run', ...flags)).output
  t.match(await plan(shopFile(2)), /\nNo checkpoint: .*checkpoint: true.*\n$/)
  t.notMatch(await plan(shopFile(1)), /checkpoint/i)
  t.notMatch(await plan(withKey(2, 'false')), /No checkpoint/)
  t.match(await plan(withKey(2), '--no-checkpoint'), /\nNo checkpoint \(--no-checkpoint\).*\n$/)
  const excluding = withKey(2, '{ keep: 3, exclude: [./uploads, "web:/index"] }')
  t.match(
    await plan(excluding),
    `Checkpoint before the deploy: app_db on n2
  the containers that mount this data are paused briefly
  not covered: ./uploads (excluded by the file); app_web:/index (excluded by the file); databases`,
  )
  const json = await plan(withKey(2, '{ exclude: [db] }'), '--format', 'json')
  t.match(JSON.parse(json.trim().split('\n').at(-1) ?? '').Checkpoint, {
    Action: 'take',
    Covered: [{ Name: './uploads', Node: 'n1' }],
    Uncovered: [{ Name: 'app_db', Reason: 'excluded' }],
  })
  for (const entry of ['app_db', './upload', 'www:/index', 'db:/db'])
    t.match(
      await plan(withKey(2, `{ exclude: ["${entry}"] }`)),
      /Error: .*compose.yml:1:\d+: x-skein.checkpoint.exclude\[0\]: /,
      entry,
    )
  t.same(
    cluster.nodes.flatMap(({ checkpoints }) => checkpoints.steps),
    [],
    'no copy was made',
  )
})

t.test(
  'the settings survive an export, and a service update says that it ignores them',
  async t => {
    const { cluster } = await aShop(t)
    await cluster.deploy(withKey(1, '{ keep: 3, exclude: [db, ./uploads, "web:/index"] }'))
    const objects = await cluster.during(readExportedStack(cluster.api.control, STACK))
    const exported = composeText(STACK, objects.services, objects)
    const { output } = await cluster.deploy(
      { 'compose.yml': exported },
      '--checkpoint',
      '--dry-run',
    )
    t.match(exported, 'keep: 3')
    t.match(output, 'No checkpoint: the stack has no local data to copy')
    const update = (...flags: string[]) =>
      cluster.skein('service', 'update', '-d', ...flags, 'app_web')
    t.notMatch((await update('--env-add', 'A=1')).output, 'checkpoint')
    t.match((await update('--image', 'site:2')).output, 'a service update takes no checkpoint')
  },
)

t.test('a deploy without its checkpoint changes nothing', async t => {
  const shop = await aShop(t)
  const { cluster } = shop
  const withNewDb = { 'compose.yml': withKey(2)['compose.yml'].replace('store:1', 'store:2') }
  const marked = await cluster.deploy(withNewDb, '--fail-on', 'interruption')
  t.equal(marked.exit, Exit.MARKED)
  t.same((await shop.list()).checkpoints, [], '--fail-on comes first')

  stall(shop, 'TAKE')
  const late = await cluster.deploy(withKey(2), '--timeout', '3s')
  t.match(late, { exit: Exit.TIMEOUT, output: 'the checkpoint was cancelled' })
  t.same((await shop.list()).checkpoints, [])
  const interrupt = new AbortController()
  cluster.interrupt = interrupt.signal
  cluster.clock.after(3_000, () => interrupt.abort())
  t.match(await cluster.deploy(withKey(2)), { exit: Exit.INTERRUPTED, output: 'was cancelled' })
  t.same((await shop.list()).checkpoints, [])
  cluster.interrupt = new AbortController().signal

  const failed = await cluster.deploy(withKey(2))
  t.equal(failed.exit, Exit.FAILED)
  t.match(failed.output, /nothing was changed\n.*n2.*engine is restarting\n.*--no-checkpoint/)
  t.same([cluster.accepted.length, shop.images()], [1, ['site:1', 'store:1']])
  t.equal((await cluster.deploy(withKey(2), '--no-checkpoint')).exit, 0)
  t.same(shop.images(), ['site:2', 'store:1'])
})

t.test('a deploy waits for its checkpoint while the managers are unavailable', async t => {
  const { cluster } = await aShop(t)
  const { control } = cluster.api
  const { listCheckpoints } = control
  let failures = 3
  const flaky: typeof listCheckpoints = request =>
    failures-- > 0
      ? Promise.reject(new StatusError('Unavailable', 'no leader'))
      : listCheckpoints(request)
  Object.assign(control, { listCheckpoints: flaky })
  t.match(await cluster.deploy(withKey(2)), { exit: 0, output: 'Took checkpoint' })
})

t.test(
  'a checkpoint on request is listed, survives a cancelled rollback, and is removed',
  async t => {
    const shop = await aShop(t)
    const stack = (...args: string[]) => shop.cluster.skein('stack', ...args, STACK)
    const taken = await stack('checkpoint')
    t.match(taken.output, 'covered: app_db on n2; ./uploads on n1; app_web:/index on n1\n')
    const listed = JSON.parse((await stack('checkpoints', '--format', 'json')).output)
    t.match(listed, { Revision: '1', Cause: 'request', Size: '3MB', State: 'ready', Default: true })
    shop.write('two')

    const resume = stall(shop, 'EXCHANGE')
    const waiting = await stack('rollback', '--checkpoint', listed.ID, '--yes', '--timeout', '20s')
    t.match(waiting, { exit: Exit.TIMEOUT, output: /engine is restarting.*rollback --cancel app/s })
    t.match((await stack('checkpoints')).output, /restoring .*engine is restarting/)
    t.match(await stack('rollback', '--cancel'), { exit: 0, output: 'its data is unchanged' })
    resume()
    await shop.settle()
    t.same([shop.read(), shop.images()], [all('two'), ['site:1', 'store:1']])

    t.match(await stack('checkpoint', '--remove', 'nope'), {
      exit: 1,
      output: 'no checkpoint nope',
    })
    t.equal((await stack('checkpoint', '--remove', listed.ID)).exit, 0)
    t.equal((await stack('checkpoints', '-q')).output, '')
  },
)
