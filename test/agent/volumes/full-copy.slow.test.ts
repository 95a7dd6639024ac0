// Goal: without reflinks, a volume with many small files is backed up from a copy, so that restic
// does not run in the pause. A backup for which that copy does not fit succeeds without it.
// Method: back up a volume on ext4, and compare the restore with the data as it was in the pause.
import t, { type Test } from 'tap'
import type { Commands } from '../../../agent/tools/commands.ts'
import { backupVolumes } from '../../../agent/volumes/backup.ts'
import { areWorthMaking, measureFullCopy } from '../../../agent/volumes/capture/full-copy.ts'
import type { VolumeLinks } from '../../../agent/volumes/links.ts'
import { ResticCaches } from '../../../agent/volumes/restic/cache.ts'
import { make } from '../../../proto/codec.ts'
import { v1, type VolumeBackup } from '../../../proto/index.ts'
import { ensurePackages } from '../../lab/install.ts'
import { diskDirectory, plainRestic } from '../../support/restic.ts'
import { aDisk, describeTree, sh } from './disks.ts'
import { mappedWriter } from './restic/mapped.ts'
import { directoryNode } from './two-nodes.ts'

await ensurePackages(['restic'])

const FILL = `mkdir many state state/one state/two; seq 10000 | (cd many; xargs touch); cd state
for name in app.db mapped one/f two/f; do head -c 5000 /dev/urandom > $name; done
touch -r one/f two/f; ln app.db linked; ln -s one link; chown 7:8 one`
const { signal } = new AbortController()

function aVolume(t: Test) {
  const [root, outside] = [aDisk(t, 'ext4', '1G'), diskDirectory(t)]
  const node = directoryNode(root, 'n1', {} as VolumeLinks)
  const [state, repository] = [`${node.path('db')}/state`, `${outside}/repository`]
  sh('/', `mkdir -p ${node.path('db')}; cd ${node.path('db')}; ${FILL}`)
  node.volumes.users.add('db')

  const backUp = async (settings: Partial<VolumeBackup>, onCopy = (): unknown => undefined) => {
    let [readsInPause, expected] = [0, describeTree(state)]
    const run: Commands['run'] = async (argv, ...rest) => {
      if (argv.includes('backup')) readsInPause += node.volumes.paused.size
      if (argv.join().includes('copy-files') && node.volumes.paused.size === 0) await onCopy()
      return node.commands.run(argv, ...rest)
    }
    const pause = (id: string): Promise<void> => {
      sh(state, 'echo before the pause >> app.db')
      expected = describeTree(state)
      return node.volumes.pause(id)
    }
    const resume = (id: string): Promise<void> => {
      sh(state, 'echo after the pause >> app.db')
      return node.volumes.resume(id)
    }
    const deps = {
      ...node,
      caches: new ResticCaches(node, `${outside}/cache`),
      commands: { run },
      volumes: { ...node.volumes, pause, resume },
    }
    const order = make(v1.BackupOrder, { backup: { repository, ...settings } })
    const set = { id: 's', members: [{ volume: 'db', order }] }
    const [report] = await backupVolumes(deps, set, signal, () => undefined)
    sh(outside, 'rm -rf state')
    const restore = ['restore', report?.snapshot ?? '', '--include=/state', '--target', outside]
    plainRestic(repository, restore)
    t.same(describeTree(`${outside}/state`), expected)
    t.equal(sh(root, 'find . -name ".skein-clone-*"'), '')
    return readsInPause
  }
  return { root, state, backUp }
}

t.test('reads a copy after the pause, and misses no change', async t => {
  // The writer must exit before the disk is unmounted.
  const [{ state, backUp }, write] = [aVolume(t), mappedWriter(t)]
  t.equal(await backUp({ pause: true }, () => write(`${state}/mapped`, 0, 'first')), 0)
  await write(`${state}/mapped`, 0, 'other')
  sh(state, 'mv one swap; mv two one; mv swap two')
  t.equal(await backUp({ autoPause: true }), 0)
})

t.test('does without a copy that runs out of space', async t => {
  const { root, backUp } = aVolume(t)
  const fill = 'fallocate -l $(($(df -B1 --output=avail . | tail -n 1) - 50000000)) filler'
  t.equal(await backUp({ pause: true }, () => sh(root, `[ -f filler ] || ${fill}`)), 1)
  t.match(sh(root, 'ls'), 'filler')
})

t.test('a copy must save time, and leave half of the spare space and inodes', async t => {
  const copy = { entries: 20_000, bytes: 1e8, freeInodes: 1e6, spareBytes: 1e10 }
  const database = { ...copy, entries: 10, bytes: 2e8 }
  t.same([[copy], [database], [copy, database]].map(areWorthMaking), [true, false, true])
  for (const other of [{ bytes: 1e9 }, { spareBytes: 1.9e8 }, { freeInodes: 39_000 }])
    t.notOk(areWorthMaking([{ ...copy, ...other }]), JSON.stringify(other))
})

t.test('a copy requires one file system, with exact timestamps', async t => {
  const root = aDisk(t, 'ext4', '64M')
  const { commands } = directoryNode(root, 'n1', {} as VolumeLinks)
  const measure = (path: string, directory = root) =>
    measureFullCopy({ commands }, `${root}/${path}`, directory, signal)
  sh(root, 'mkdir -p data/inner; head -c 8192 /dev/urandom > data/f')
  t.match(await measure('data'), { entries: 3, bytes: 16_384 })
  sh(root, 'mount -t tmpfs none data/inner')
  t.equal(await measure('data'), undefined)
  t.equal(await measure('data/inner', `${root}/data/inner`), undefined)
})
