// Goal: one command undoes a release that has migrated the data on two hosts, and the undo can be
// undone.
// Method: PostgreSQL runs on one real host, and a web application with its uploads on another.
// Clients upload files while a release drops a column and crashes, twice.
import t from 'tap'
import { until } from '../../support/cluster.ts'
import { clusterFor } from '../../support/e2e.ts'
import { checkRestored, newestCheckpoint, suggestedRollback } from './checks.ts'
import { Gallery } from './gallery.ts'

t.setTimeout(600_000)

t.test('a failed release is undone with its data', { timeout: 600_000 }, async t => {
  const cluster = await clusterFor(t, 'undo', { hosts: 2, managers: 1 })
  const databaseHost = cluster.lab.host('h2')
  const gallery = new Gallery(t, cluster, { dir: '/srv/gallery', data: 'data', databaseHost })
  t.match(await gallery.deploy(1), { code: 0 })
  await gallery.startUploads()

  const release = await gallery.deploy(2)
  t.not(release.code, 0, 'the release fails')
  const checkpoint = await newestCheckpoint(cluster, 'gallery')
  t.strictSame(checkpoint.data.map(({ name, nodeName }) => `${name} on ${nodeName}`).toSorted(), [
    'gallery_data on h2',
    'gallery_uploads on h1',
    'gallery_web:/previews on h1',
  ])
  gallery.stopUploads()
  const second = await gallery.deploy(2, { THEMES: 'dark' })
  t.not(second.code, 0, 'a second release fails')
  await gallery.shell('skein stack checkpoints gallery')

  const rollback = await gallery.shell(`${suggestedRollback(second)} --yes`)
  t.match(rollback, { code: 0 })
  await checkRestored(t, gallery, checkpoint)
  const restored = await gallery.contents()

  // This brings back the release that crashes, so the test does not wait for its services.
  t.match(await gallery.shell(`${suggestedRollback(rollback)} --yes --detach`), { code: 0 })
  const list = (): Promise<string> =>
    cluster.run(cluster.firstHost(), 'stack', 'checkpoints', 'gallery')
  await until(async () => !(await list()).includes('restoring'), 15_000, list)
  t.match(await gallery.deploy(2, { THEME: 'dark' }), { code: 0 })
  const { version, rows, uploads, previews } = await gallery.contents()
  const acknowledged = gallery.uploads().filter(({ error }) => error === '')
  t.match({ version, previews: previews.size }, { version: 2, previews: 0 })
  t.ok(rows.length > restored.rows.length, 'the rollback had discarded rows')
  t.strictSame(
    acknowledged.filter(
      ({ id, checksum }) => uploads.get(id) !== checksum || !rows.some(row => row.id === id),
    ),
    [],
    'all acknowledged uploads are back',
  )

  // A checkpoint outlives its stack, and can be restored and removed without it.
  const run = (line: string): Promise<string> =>
    cluster.run(cluster.firstHost(), ...line.split(' '))
  const id = (await run('stack checkpoint gallery')).match(/--checkpoint (\w+)/)?.[1] ?? ''
  await run('stack rm gallery')
  const kept = async (): Promise<readonly string[]> =>
    (await run('volume ls --set-aside --format {{.Name}},{{.Size}}'))
      .split('\n')
      .filter(line => line.includes(`-before-${id}`))
  const isMeasured = async () => (await kept()).every(line => /,[\d.]+[kM]?B$/.test(line))
  await until(isMeasured, 15_000, () => run('volume ls --set-aside'))
  const names = (await kept()).map(line => line.split(',')[0] ?? '')
  t.equal(names.length, 3)
  await run(`volume restore --set-aside ${names[0]} --as recovered`)
  await run(`volume rm ${names.join(' ')}`)
  t.strictSame(await kept(), [])
  for (const host of cluster.lab.hosts)
    t.notMatch(await host.docker('volume', 'ls', '-q'), new RegExp(`checkpoint-|-before-${id}`))
})
