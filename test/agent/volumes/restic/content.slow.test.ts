// Goal: a restore reproduces the directory exactly, and only verified snapshots are listed as
// backups.
// Method: run both versions of restic on real files.
import t from 'tap'
import { execFileSync } from 'node:child_process'
import {
  chmodSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  truncateSync,
  utimesSync,
  writeFileSync,
} from 'node:fs'
import { randomBytes } from 'node:crypto'
import { join } from 'node:path'
import { type Commands, hostCommands } from '../../../../agent/tools/commands.ts'
import { plainRestic, withEachRestic } from '../../../support/restic.ts'
import { Fixture, unprivileged } from './fixture.ts'
import { churn, mappedWriter } from './mapped.ts'

const SET_ATTRIBUTES = `
import os, struct, sys
entries = [(1, 7, -1), (2, 5, 1234), (4, 5, -1), (16, 5, -1), (32, 0, -1)]
acl = struct.pack('<I', 2) + b''.join(struct.pack('<HHi', *entry) for entry in entries)
for name in 'access', 'default': os.setxattr(sys.argv[1], 'system.posix_acl_' + name, acl)
os.setxattr(sys.argv[1], 'user.note', b'a,b\\0c')
os.chown(sys.argv[1], 70, 71)`
const ATTRIBUTES = `
import os, sys
stat = os.stat(sys.argv[1])
print(stat.st_mode, stat.st_uid, stat.st_gid)
print([(name, os.getxattr(sys.argv[1], name)) for name in sorted(os.listxattr(sys.argv[1]))])`
const python = (script: string, path: string): string =>
  execFileSync('python3', ['-c', script, path], { encoding: 'utf8' })
const stored = ({ repository }: Fixture): number => readdirSync(`${repository}/snapshots`).length

await withEachRestic(t, t => {
  t.test(
    'detects changes that preserve size and timestamps, and skips unchanged files',
    async t => {
      const f = new Fixture(t)
      const write = mappedWriter(t)
      const mapped = f.write('mapped', '0000')
      // A file that was written in the ten seconds before a pass is read again.
      utimesSync(f.write('unchanged', 'x'), 1_000, 1_000)
      utimesSync(join(f.data, 'file'), 1_000, 1_000)
      let [value, summary] = [0, '']
      // The memory-mapped page is already dirty when restic reads the file, so the next write does
      // not update any timestamp.
      const commands: Commands = {
        async run(argv, ...rest) {
          if (!argv.includes('backup')) return hostCommands.run(argv, ...rest)
          if (rest[2]?.isUrgent !== true) await write(mapped, 0, `${++value}`)
          const result = await hostCommands.run(argv, ...rest)
          summary = result.stdout
          return result
        },
      }
      const restic = f.restic({ commands })
      const after = await restic.read(f.data, { tags: [] })
      await write(mapped, 1, 'a')
      const last = await restic.read(f.data, { tags: [], after })
      t.match(
        JSON.parse(summary.trim().split('\n').at(-1) ?? ''),
        { files_changed: 1, files_unmodified: 2 },
        'the last pass is short',
      )
      await restic.commit(last, { keep: 0, snapshot: '' })
      t.equal(await f.restoredText('mapped'), '1a00', 'a write between two passes is backed up')
      await f.backup(restic)
      await write(mapped, 2, 'b')
      utimesSync(f.write('file', 'other'), 1_000, 1_000)
      await f.backup()
      const restored = await f.restored()
      t.equal(
        readFileSync(join(restored, 'mapped'), 'utf8'),
        '2ab0',
        'a write between two backups is backed up',
      )
      t.equal(readFileSync(join(restored, 'file'), 'utf8'), 'other')
    },
  )

  t.test('ignores files that vanish, and fails for unreadable ones', async t => {
    const f = new Fixture(t)
    mkdirSync(join(f.data, 'sub'))
    const stop = churn(t, [f.data, join(f.data, 'sub')])
    let hasVanished = false
    const commands: Commands = {
      async run(...given) {
        const result = await hostCommands.run(...given)
        hasVanished ||= result.code === 3
        return result
      },
    }
    const restic = f.restic({ commands })
    let reading = await restic.read(f.data, { tags: [] })
    for (let tries = 0; tries < 40 && !hasVanished; tries++)
      reading = await restic.read(f.data, { tags: [], after: reading })
    await stop()
    t.ok(hasVanished, 'restic missed a file')
    const { snapshot } = await restic.commit(reading, { keep: 1, snapshot: '' })
    const limited = f.restic({ commands: unprivileged })
    for (const name of ['file', 'sub']) {
      chmodSync(join(f.data, name), 0)
      await t.rejects(f.backup(limited, 1), { message: `cannot read "${name}": permission denied` })
      chmodSync(join(f.data, name), 0o700)
    }
    t.same(
      (await restic.list()).map(({ id }) => id),
      [snapshot],
      'failed backups are not listed',
    )
    await f.backup(restic, 2)
    t.equal((await restic.list())[0]?.id, snapshot, 'failed backups do not count towards retention')
    t.equal(stored(f), 2, 'the next backup removes failed backups')
  })

  t.test('restores a backup during which symbolic links were deleted', async t => {
    const f = new Fixture(t)
    const names = ['*', 'a: [b]\\?\nc']
    for (const name of [...names, 'kept']) symlinkSync('file', join(f.data, name))
    // strace makes the links disappear after restic finds them, but before it reads their targets.
    const trace = ['strace', '-f', '-o', '/dev/null', '-e', 'inject=readlinkat:error=ENOENT']
    const paths = names.flatMap(name => ['-P', name])
    const commands: Commands = {
      async run(argv, ...rest) {
        if (!argv.includes('backup')) return hostCommands.run(argv, ...rest)
        const result = await hostCommands.run([...trace, ...paths, ...argv], ...rest)
        for (const name of names) rmSync(join(f.data, name))
        return result
      },
    }
    await f.backup(f.restic({ commands }))
    t.strictSame(readdirSync(await f.restored()).sort(), ['file', 'kept'])
  })

  t.test('keeps the recorded backup, and never marks a damaged one', async t => {
    const f = new Fixture(t)
    plainRestic(f.repository, ['backup', '--host', 'skein', '.'], f.data)
    const restic = f.restic()
    const { id: recorded } = await restic.find('')
    await f.backup(restic, 1, recorded.slice(0, 8))
    const { snapshot } = await f.backup(restic, 1, recorded.slice(0, 8))
    t.same(
      (await restic.list()).map(({ id }) => id),
      [recorded, snapshot],
    )
    const packs = (): readonly string[] =>
      execFileSync('find', [`${f.repository}/data`, '-size', '+50k'], { encoding: 'utf8' }).split(
        '\n',
      )
    f.write('large', randomBytes(100_000))
    const reading = await restic.read(f.data, { tags: [] })
    const [pack = ''] = packs()
    writeFileSync(pack, readFileSync(pack).fill(0, 20_000, 20_100))
    await t.rejects(restic.commit(reading, { keep: 1, snapshot }), {
      message: /failed to verify the backup/,
    })
    t.equal((await restic.find('')).id, snapshot)
    await t.rejects(restic.find(reading.snapshot), { code: 'NotFound' })
  })

  t.test(
    'restores empty directories, sparse files and the attributes of the root directory',
    async t => {
      const f = new Fixture(t)
      rmSync(join(f.data, 'file'))
      await f.backup()
      t.same(readdirSync(await f.restored()), [])
      const sparse = f.write('sparse', 'head')
      truncateSync(sparse, 16 * 2 ** 20)
      chmodSync(sparse, 0o4750)
      utimesSync(sparse, 1_000, 1_000)
      python(SET_ATTRIBUTES, f.data)
      await f.backup()
      const restored = await f.restored()
      const copy = join(restored, 'sparse')
      t.ok(readFileSync(copy).equals(readFileSync(sparse)))
      t.ok(statSync(copy).blocks * 512 <= 2 ** 20, 'the file has holes')
      t.equal(statSync(copy).mtimeMs, 1_000_000)
      t.equal(python(ATTRIBUTES, copy), python(ATTRIBUTES, sparse))
      t.match(python(ATTRIBUTES, restored), /posix_acl_default/)
      t.equal(python(ATTRIBUTES, restored), python(ATTRIBUTES, f.data))
    },
  )
})
