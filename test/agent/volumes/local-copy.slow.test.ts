// Goal: after its last pass, a local copy equals its source, whatever happened between the passes.
// Method: use real tools on ext4, XFS and Btrfs, and compare descriptions of the two trees.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readdirSync, statfsSync, statSync } from 'node:fs'
import { setTimeout } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { type Commands, hostCommands } from '../../../agent/tools/commands.ts'
import { LocalCopy, supportsReflinks } from '../../../agent/volumes/local-copy.ts'
import { systemPinDirectory } from '../../../runtime/pinned-file.ts'
import { aDisk, describeTree, type DiskType, sh } from './disks.ts'
import { holdWrite } from './held-write.ts'

const deps = { commands: hostCommands, pinDirectory: systemPinDirectory }
const { signal } = new AbortController()
const IN_USE = { isInUse: true, signal }
const LAST = { isInUse: false, signal }

const FILL = String.raw`
mkdir -p one two gone/deep becomes-file becomes-link '#odd'
for name in same one/f two/f gone/deep/f becomes-file/f becomes-link/f becomes-directory \
  linked split tagged untagged unchanged -n '#odd/; a' "$(printf 'line\nbreak\377')"; do
  head -c 5000 /dev/urandom > "./$name"
done
touch -d '2020-01-01 00:00:00.123456789' same one/f two/f
ln linked one/linked; ln split two/split
head -c 9M /dev/urandom > large; head -c 9M /dev/urandom > shrinks
truncate -s 200M sparse; echo end >> sparse
mkfifo fifo; mknod device c 1 3; ln -s ../outside was-link; ln -s nowhere dangling
setfattr -n user.a -v 1 untagged large; setfacl -m u:12:r unchanged; setfacl -dm g:13:rx . one
chown 7:8 unchanged; chmod 4751 unchanged; sleep 0.1`
const CHANGE = `
head -c 5000 /dev/urandom | dd of=same conv=notrunc; touch -r one/f same
mv one swap; mv two one; mv swap two
rm -r gone becomes-file becomes-link becomes-directory was-link
echo file > becomes-file; ln -s ../outside becomes-link
mkdir becomes-directory was-link; echo inside > was-link/f
cp -p split new; mv new split; ln linked third
echo changed | dd of=large bs=1 seek=5000000 conv=notrunc; echo more >> large
truncate -s 8500000 shrinks
setfattr -x user.a untagged large; setfattr -n user.b -v 2 tagged .; setfacl -b tagged
chown -h 5:6 . dangling fifo; chmod 2750 .`

function aSource(t: Test, type: DiskType) {
  const disk = aDisk(t, type)
  sh(disk, 'mkdir source outside; echo secret > outside/f')
  return { disk, source: `${disk}/source`, copy: `${disk}/copy` }
}

const freeMib = (path: string): number =>
  (statfsSync(path).bfree * statfsSync(path).bsize) / 2 ** 20

for (const type of ['ext4', 'xfs', 'btrfs'] as const) {
  t.test(`the last pass picks up every kind of change on ${type}`, async t => {
    const { disk, source, copy } = aSource(t, type)
    t.equal(await supportsReflinks(deps, source, copy), type !== 'ext4', 'with an empty source')
    sh(source, FILL)
    const [before, outside] = [describeTree(source), describeTree(`${disk}/outside`)]
    t.equal(await supportsReflinks(deps, source, copy), type !== 'ext4')
    const local = new LocalCopy(deps, source, copy)
    // Without reflinks, a file is trusted only if it was written over ten seconds before a pass.
    if (type === 'ext4') await setTimeout(10_100)
    await local.update(IN_USE)
    await local.update(LAST)
    t.same(describeTree(copy), before)
    t.ok(statSync(`${copy}/sparse`).blocks < 1_000, 'the copy keeps the holes')
    const unchanged = statSync(`${copy}/unchanged`).ctimeMs
    sh(source, CHANGE)
    const resumed = new LocalCopy(deps, source, copy)
    resumed.load(local.save())
    await resumed.update(LAST)
    t.same(describeTree(copy), describeTree(source))
    t.equal(statSync(`${copy}/unchanged`).ctimeMs, unchanged, 'an unchanged file is left alone')
    sh(copy, 'ln -f large shrinks; rm -r two; ln -s ../outside two; mkdir -p extra/deep')
    await new LocalCopy(deps, source, copy).update(LAST)
    t.same(describeTree(copy), describeTree(source), 'a new instance repairs any destination')
    t.same(describeTree(`${disk}/outside`), outside)
    t.notOk(readdirSync(disk).some(name => name.startsWith('.skein')))
  })
}

t.test('a write to a memory-mapped page that is already dirty is copied', async t => {
  const { source, copy } = aSource(t, 'ext4')
  sh(source, 'head -c 4096 /dev/zero > mapped')
  const program = `import mmap, sys
file = open('mapped', 'r+b'); pages = mmap.mmap(file.fileno(), 0)
for line in sys.stdin: pages[0:1] = line[0].encode(); print(flush=True)`
  const writer = spawn('python3', ['-c', program], { cwd: source })
  const write = async (text: string): Promise<void> => {
    writer.stdin.write(`${text}\n`)
    await once(writer.stdout, 'data')
  }
  // The page becomes dirty again after the flush, and before the file is listed and copied.
  const commands: Commands = {
    async run(argv, ...rest) {
      if (argv.join().includes('-mindepth')) await write('b')
      return hostCommands.run(argv, ...rest)
    },
  }
  try {
    await write('a')
    const first = new LocalCopy({ ...deps, commands }, source, copy)
    await first.update(IN_USE)
    await write('c')
    const last = new LocalCopy(deps, source, copy)
    last.load(first.save())
    await last.update(LAST)
    t.equal(sh(copy, 'head -c 1 mapped'), 'c')
  } finally {
    writer.stdin.end()
    await once(writer, 'close')
  }
})

t.test('a write that lasts through the flush and the copy is copied', async t => {
  const { source, copy } = aSource(t, 'ext4')
  sh(source, 'head -c 4096 /dev/urandom > slow')
  const local = new LocalCopy(deps, source, copy)
  {
    await using _ = await holdWrite(`${source}/slow`)
    await local.update(IN_USE)
  }
  t.not(sh(copy, 'cksum slow'), sh(source, 'cksum slow'), 'the first pass has the old content')
  await local.update(LAST)
  t.equal(sh(copy, 'cksum slow'), sh(source, 'cksum slow'))
})

t.test('a directory that becomes a symbolic link after it was listed is not followed', async t => {
  const { source, copy } = aSource(t, 'ext4')
  sh(source, 'mkdir inner; echo own > inner/f; sleep 0.1')
  const commands: Commands = {
    async run(argv, ...rest) {
      const result = await hostCommands.run(argv, ...rest)
      if (argv.join().includes('-mindepth') && argv.includes('true'))
        sh(source, 'mv inner away; ln -s ../outside inner')
      return result
    },
  }
  const local = new LocalCopy({ ...deps, commands }, source, copy)
  await local.update(IN_USE)
  t.notOk(existsSync(`${copy}/inner/f`))
  sh(source, 'rm inner; mv away inner')
  await local.update(LAST)
  t.same(describeTree(copy), describeTree(source))
})

t.test('Btrfs shares the blocks of files with and without nodatacow', async t => {
  const { disk, source, copy } = aSource(t, 'btrfs')
  sh(
    source,
    'mkdir db; chattr +C db; for n in a b db/a db/b; do head -c 6M /dev/urandom > $n; done',
  )
  sh(disk, 'sync -f .')
  const before = freeMib(disk)
  await new LocalCopy(deps, source, copy).update(LAST)
  sh(disk, 'sync -f .')
  t.ok(before - freeMib(disk) < 3, `the copy took ${before - freeMib(disk)} MiB`)
  t.same(describeTree(copy), describeTree(source))
})

t.test('reports a full disk, and has no reflinks across file systems', async t => {
  const { source } = aSource(t, 'xfs')
  const copy = `${aDisk(t, 'ext4', '16M')}/copy`
  sh(source, 'head -c 20M /dev/urandom > large')
  t.equal(await supportsReflinks(deps, source, copy), false)
  await t.rejects(new LocalCopy(deps, source, copy).update(IN_USE), { code: 'ResourceExhausted' })
})
