// Goal: the settings, project files and archived logs that release 0.4 introduced remain readable.
// Method: open the recorded data directories and backups with the same code as the daemon.
import { readdirSync, readFileSync } from 'node:fs'
import { userInfo } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { withUnpackedBundles } from '../../agent/bundles/mounts.ts'
import { bundleSource } from '../../agent/bundles/source.ts'
import { BundleStore } from '../../agent/bundles/store.ts'
import { UnpackedBundles } from '../../agent/bundles/unpacked.ts'
import type { IdOffset } from '../../agent/executor/files.ts'
import { Storage } from '../../agent/storage.ts'
import { systemClock } from '../../runtime/clock.ts'
import { systemFs } from '../../runtime/fs.ts'
import { silentLog } from '../../runtime/log.ts'
import { systemPinDirectory } from '../../runtime/pinned-file.ts'
import { archiveFor } from '../agent/logs/fixture.ts'
import { readDataDir, readRestored } from './open.ts'
import { releaseFile } from './releases.ts'
import { directory, unpackState } from './state.ts'

/** The releases that have this content, and when the removed service wrote its last line. */
const RECORDS = [
  { release: '40e7ca2e', loggedAtMs: 1_798_706_212_460 },
  { release: '40a0f388', loggedAtMs: 1_799_067_906_420 },
  { release: '67b0da4b', loggedAtMs: 1_799_440_961_113 },
]
const PAGES = Object.fromEntries(Array.from({ length: 150 }, (_, n) => [n + 1, `page${n + 1}\n`]))
const { signal } = new AbortController()

const filesIn = (path: string): Record<string, string> =>
  Object.fromEntries(readdirSync(path).map(name => [name, readFileSync(join(path, name), 'utf8')]))

/** Returns the directory below `root` that the agent would mount for the task of the stack `site`. */
async function mountSite(dataDir: string, root: string, idOffset?: IdOffset): Promise<string> {
  const deps = { fs: systemFs, clock: systemClock, log: silentLog }
  const tasks = await new Storage({ ...deps, dir: join(dataDir, 'agent') }).loadTasks()
  const task = tasks.find(({ serviceName }) => serviceName === 'site_www')
  if (!task?.spec?.container) throw new Error('the agent has no task of site_www')
  const unpacked = new UnpackedBundles({
    ...deps,
    directory: root,
    bundles: bundleSource(new BundleStore(deps, dataDir), key => {
      throw new Error(`the stored copy of ${key} is incomplete`)
    }),
    pinDirectory: systemPinDirectory,
    idOffset: async () => idOffset,
    finish: async () => undefined,
  })
  const hostPaths = { kind: async () => 'directory' as const }
  const { mounts } = task.spec.container
  const [mount] = await withUnpackedBundles({ unpacked, hostPaths }, task, mounts, signal)
  return mount?.source ?? ''
}

for (const { release, loggedAtMs } of RECORDS) {
  t.test(`${release}: the priority, autoscaling, alert channel and Git link are kept`, async t => {
    const backup = readFileSync(releaseFile(release, 'cluster.backup'))
    const opened = await readDataDir(unpackState(t, release))
    for (const state of [opened, await readRestored(backup, directory(t))])
      t.has(state, {
        store: {
          service: [
            { spec: { annotations: { name: 'web' }, priority: 5, autoscale: { min: 2, max: 4 } } },
          ],
          channel: [{ spec: { annotations: { name: 'ops' }, url: 'http://127.0.0.1:9/hook' } }],
          link: [
            {
              spec: { annotations: { name: 'blog' }, url: 'https://127.0.0.1:9/acme/blog.git' },
              secrets: { variables: { COLOR: 'green' } },
              paused: 'a user paused it',
            },
          ],
        },
      })
  })

  t.test(`a task keeps the project files that ${release} unpacked`, async t => {
    const dataDir = unpackState(t, release)
    const root = join(dataDir, 'agent/project-files')
    const [existing = ''] = readdirSync(root)
    const path = await mountSite(dataDir, root)
    t.equal(path, join(root, existing, 'content'))
    t.strictSame(filesIn(path), PAGES)
  })

  t.test(`all project files are unpacked from the bundle of ${release}`, async t => {
    // The files belong to root. The offset lets any user create them.
    const { uid, gid } = userInfo()
    t.strictSame(
      filesIn(await mountSite(unpackState(t, release), directory(t), { uid, gid })),
      PAGES,
    )
  })

  t.test(`the log of a removed service is read from the archive of ${release}`, async t => {
    const logs = join(unpackState(t, release), 'agent/logs')
    const { archive } = archiveFor(t, { directory: logs, retentionMs: Infinity })
    const query = { sinceMs: 0, untilMs: 0, tail: -1, signal, warn: (text: string) => t.fail(text) }
    const lines = []
    for await (const { segment, timeMs, data } of archive.read(
      await archive.segments('task'),
      query,
    ))
      lines.push([segment.source.name, segment.taskName, timeMs, Buffer.from(data).toString()])
    t.strictSame(lines, [['gone', 'gone.1', loggedAtMs, 'last words']])
  })
}
