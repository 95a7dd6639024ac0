// Goal: on a single node, a rollback with data restores PostgreSQL's files in the user's own
// directory, with their owners and modes, even if the stack is stopped.
// Method: the gallery keeps its database in ./data, while clients upload files. The project is on
// the engine's XFS file system, where copies are reflinks, and then on a different file system.
import t from 'tap'
import { clusterFor } from '../../support/e2e.ts'
import { checkRestored, newestCheckpoint, suggestedRollback } from './checks.ts'
import { Gallery } from './gallery.ts'

const OWNERS = "stat -c '%n %U %a' data data/pg data/pg/PG_VERSION && stat -c %i data"

t.setTimeout(600_000)

for (const isOnEngineDisk of [true, false]) {
  const title = isOnEngineDisk ? 'with reflinks' : 'on another file system, with the stack stopped'
  t.test(title, { timeout: 600_000 }, async t => {
    const disk = isOnEngineDisk ? ({ engineDiskMiB: 4096, engineFileSystem: 'xfs' } as const) : {}
    const cluster = await clusterFor(t, 'undo-local', { hosts: 1, ...disk })
    const h1 = cluster.firstHost()
    const dir = isOnEngineDisk ? `${h1.dir}/data/gallery` : '/srv/gallery'
    const gallery = new Gallery(t, cluster, { dir, data: './data', databaseHost: h1 })
    t.match(await gallery.deploy(1), { code: 0 })
    await gallery.startUploads()
    const owners = (await gallery.shell(OWNERS)).stdout
    t.match(owners, /data\/pg postgres 700\ndata\/pg\/PG_VERSION postgres 600\n/)

    const release = await gallery.deploy(2)
    t.not(release.code, 0, 'the release fails')
    gallery.stopUploads()
    const checkpoint = await newestCheckpoint(cluster, 'gallery')
    const extents = await gallery.shell('/usr/sbin/filefrag -v data/pg/PG_VERSION')
    t.equal(extents.stdout.includes('shared'), isOnEngineDisk, 'the copy shares blocks on XFS')
    await gallery.shell('touch data/later && chmod 666 data/pg/PG_VERSION')
    if (!isOnEngineDisk) t.match(await gallery.shell('skein stack stop gallery'), { code: 0 })

    const command = suggestedRollback(release)
    t.match((await gallery.shell(command)).stderr, 'cannot prompt for confirmation')
    t.match(await gallery.shell(`${command} --yes`), { code: 0 })
    await checkRestored(t, gallery, checkpoint)
    t.equal((await gallery.shell(OWNERS)).stdout, owners, 'the same directory has the same owners')
    t.equal((await gallery.shell('ls data')).stdout, 'pg\n', 'a later file is gone')
  })
}
