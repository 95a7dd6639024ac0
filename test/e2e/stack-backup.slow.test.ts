// Goal: one key backs up a stack's data on two hosts as of one instant, and one command restores
// it, also after the stack and all of its volumes have been removed.
// Method: a service on h1 appends each number to its relative path, and then sends it to a service
// on h2, which appends it to a named and an anonymous volume. Neither writes after a restart.
import t from 'tap'
import { ensurePackages } from '../lab/install.ts'
import { until } from '../support/cluster.ts'
import { clusterFor } from '../support/e2e.ts'

await ensurePackages(['restic'])
const cluster = await clusterFor(t, 'stack-backup', { hosts: 2, managers: 1 })
const [h1, h2] = [cluster.lab.host('h1'), cluster.lab.host('h2')]
const to = `${h1.dir}/backups`

const STORE = `[ -s /db/log ] || nc -l -p 7000 -e sh -c '
  while read -r n; do echo $$n >> /db/log; echo $$n >> /wal/log; echo ok; done'; exec sleep 100000`
const WRITE = `[ -s /uploads/log ] || until nc db 7000 -e sh -c '
  n=0; while n=$$((n+1)); echo $$n >> /uploads/log; echo $$n; read -r _; do usleep 5000; done'
  do sleep 1; done; exec sleep 100000`

const service = (host: string, script: string, volumes: readonly string[]) => ({
  image: 'skein/tools:1',
  init: true,
  command: ['sh', '-c', script],
  volumes,
  stop_grace_period: '1s',
  deploy: { placement: { constraints: [`node.hostname == ${host}`] } },
})

async function deploy(directory: string, file: object): Promise<string> {
  const text = JSON.stringify({ name: 'shop', volumes: { db: {} }, ...file })
  const script = 'mkdir -p "$1" && printf %s "$2" > "$1/compose.yml"'
  await h1.exec(['sh', '-c', script, 'sh', directory, text])
  const { code, stdout, stderr } = await h1.exec(cluster.command('deploy'), {
    cwd: directory,
    timeoutMs: 120_000,
  })
  if (code !== 0) throw new Error(`the deploy failed:\n${stdout}${stderr}`)
  return stdout + stderr
}

const skein = (words: string): Promise<string> => cluster.run(h1, ...words.split(' '))

async function inside(name: string, script: string): Promise<string> {
  for (const host of [h1, h2]) {
    const id = (
      await host.docker('ps', '-q', '--filter', `label=io.skein.service.name=${name}`)
    ).trim()
    if (id !== '') return host.docker('exec', id, 'sh', '-c', script)
  }
  throw new Error(`${name} has no container`)
}

/** Returns the last number in the relative path, the named volume and the anonymous volume. */
async function numbers(): Promise<number[]> {
  const last = (path: string): string => `echo $(tail -n 1 ${path}/log)`
  const lines = [
    await inside('shop_web', last('/uploads')),
    await inside('shop_db', `${last('/db')}; ${last('/wal')}`),
  ]
  return lines.flatMap(text => text.trimEnd().split('\n')).map(Number)
}

let [set, undo, restored] = ['', '', [0]]

await t.test('the volumes of a restored set agree across hosts', async t => {
  const services = {
    db: service('h2', STORE, ['db:/db', '/wal']),
    web: service('h1', WRITE, ['./uploads:/uploads']),
  }
  const plan = await deploy('/srv/shop', { 'x-skein': { backup: { to, every: '1h' } }, services })
  t.match(plan, 'covers shop_db, shop_db:/wal, ./uploads')
  await until(
    async () => (await numbers()).every(n => n > 100),
    60_000,
    () => 'nothing is written',
  )
  t.comment(await skein('stack backup shop'))
  t.comment(await skein('volume inspect shop_db --format {{.Backup.Latest.PausedMs}}'))
  const [later = 0] = await numbers()
  set = (await skein('stack backups -q shop')).split('\n')[0] ?? ''
  await inside('shop_db', 'echo 999999999 > /wal/log')

  const output = await skein('stack restore --yes shop')
  undo = /To undo this restore: skein (.*)/.exec(output)?.[1] ?? ''
  restored = await numbers()
  const [sent = 0, inDb = 0, inWal = 0] = restored
  t.ok(inWal > 100 && sent < later, `${sent} was restored, ${later} had been written`)
  t.ok(sent >= inDb && inDb >= inWal && sent - inWal <= 1, `they agree: ${restored.join(', ')}`)
})

await t.test('the printed command brings the replaced data back', async t => {
  await skein(`${undo} --yes`)
  const [sent = 0, inDb = 0] = await numbers()
  const [restoredSent = 0, restoredInDb = 0] = restored
  t.ok(sent > restoredSent && inDb > restoredInDb, `${sent} and ${inDb} are the later writes`)
  t.match(await inside('shop_db', 'head -n 1 /wal/log'), '999999999')

  const output = await skein(`stack restore --yes shop --snapshot ${set}`)
  t.same(await numbers(), restored)
  const [, remove, id = ''] = /To delete that data: +skein (.* (\w{8}) shop)/.exec(output) ?? []
  t.match(await h2.docker('volume', 'ls', '-q'), `shop_db-before-${id}`)
  await skein(`${remove} --yes`)
  t.notMatch(await h2.docker('volume', 'ls', '-q'), `-before-${id}`)
})

await t.test(
  'each host stores the backups of the other, taken while the tasks are stopped',
  async t => {
    await inside('shop_db', 'touch /old-container')
    await skein('stack backup shop --to cluster --stop')
    await until(
      async () =>
        (await inside('shop_db', 'ls /').catch(() => 'old-container')).search('old-container') < 0,
      15_000,
      () => 'the task was not replaced',
    )
    await inside('shop_db', 'echo 999999999 > /wal/log')
    await skein('stack restore --yes shop --from cluster')
    t.same(await numbers(), restored)
  },
)

await t.test('a new deployment on other hosts restores the same set', async t => {
  await skein('stack rm shop')
  await until(
    async () =>
      (await cluster.skein(h1, 'volume', 'rm', 'shop_db', 'shop_path-uploads', '-f')).code === 0,
    60_000,
    () => 'the volumes are still in use',
  )
  const services = {
    db: service('h1', 'exec sleep 100000', ['db:/db', '/wal']),
    web: service('h1', 'exec sleep 100000', ['./uploads:/uploads']),
  }
  await deploy('/srv/again', { services })
  t.notOk((await numbers()).some(Boolean))
  t.match(await skein(`stack backups -q shop --from ${to}`), set)
  await skein(`stack restore --yes shop --from ${to}`)
  t.same(await numbers(), restored)
})
