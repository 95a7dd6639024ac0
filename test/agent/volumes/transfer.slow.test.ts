// Goal: a volume is transferred completely, with all file metadata. A full disk or existing data on
// the destination node leaves that node unchanged.
// Method: run two local agents' volume layers with real rsync and TLS, using a small tmpfs as the
// full disk. Requires root, as agents do.
import { execFileSync } from 'node:child_process'
import { existsSync, readdirSync, writeFileSync } from 'node:fs'
import t from 'tap'
import { cleanUpLeftover } from '../../../agent/volumes/leftover.ts'
import { VolumeLinks } from '../../../agent/volumes/links.ts'
import { markPath } from '../../../agent/volumes/marks.ts'
import { Workspace } from '../../../agent/volumes/workspace.ts'
import { v1 } from '../../../proto/index.ts'
import { ensurePackages } from '../../lab/install.ts'
import { wrapTools } from '../../support/wrapped-tools.ts'
import { movePass } from './move-pass.ts'
import { type Side, twoNodes } from './two-nodes.ts'

const isRoot = process.getuid?.() === 0
const skip = isRoot ? false : 'needs root'
if (isRoot) await ensurePackages(['rsync'])
const sh = (script: string, cwd?: string): string =>
  execFileSync('bash', ['-ec', script], { encoding: 'utf8', ...(cwd !== undefined && { cwd }) })

/**
 * How far back to look for changed files. The window is generous because, on a busy machine, a file
 * may be copied long after it was written.
 */
const copy = (from: Side, to: Side, last: boolean) => movePass(from, to, { last })

t.test('transfers every file type unchanged', { skip }, async t => {
  const [from, to] = await twoNodes(t)
  const { path } = await from.volumes.create({ name: 'db', labels: {}, options: {} })
  sh(
    `mkdir -m 2750 d; echo text > d/f; chown 12:34 d/f; chmod 4755 d/f; ln d/f hard; ln -s /etc/nowhere soft; mkfifo pipe
     mknod null c 1 3; truncate -s 50M sparse; echo end >> sparse; touch -d @1.123456789 old; : > 'a name
of two lines'; chmod 700 .; chown 70:70 .`,
    path,
  )
  const before = sh(LISTING, path)
  await copy(from, to, false)
  // Change the content but not the size or mtime, as a program that writes through mmap can.
  sh(
    'touch -r d/f /tmp/skein-ref; echo TEXT > d/f; touch -r /tmp/skein-ref d/f; rm /tmp/skein-ref',
    path,
  )
  await copy(from, to, true)
  t.equal(sh('cat d/f', to.path('db')), 'TEXT\n')
  t.equal(sh(LISTING, to.path('db')), before)
  t.ok(Number(sh('stat -c %b sparse', to.path('db'))) < 1_000, 'sparse files stay sparse')
  await copy(from, to, true)
  t.equal(
    sh(LISTING, to.path('db')),
    before,
    'a repeated order from a new leader has the same result',
  )
  await new Workspace(to, 'db', 'm1').remove()
  t.equal(sh('cat d/f', to.path('db')), 'TEXT\n')
})

t.test(
  'transfers a change that preserves the mtime, even if an earlier copy missed it',
  { skip },
  async t => {
    const [from, to] = await twoNodes(t)
    const { path } = await from.volumes.create({ name: 'db', labels: {}, options: {} })
    sh('echo text > f', path)
    await copy(from, to, false)
    sh('touch -r f ../ref; echo TEXT > f; touch -r ../ref f', path)
    const later = { ...from, clock: { ...from.clock, now: () => from.clock.now() + 1_200_000 } }
    await copy(later, to, false)
    await copy(later, to, true)
    t.equal(sh('cat f', to.path('db')), 'TEXT\n')
  },
)

const LISTING = `find . -printf '%P %y %m %U %G %n %l %s %T@\\n' | sort`

t.test("flushes names that are not UTF-8, which Rust's sync rejects", { skip }, async t => {
  const [from, to] = await twoNodes(t)
  const { path } = await from.volumes.create({ name: 'db', labels: {}, options: {} })
  sh(String.raw`echo text > $'caf\xe9.txt'`, path)
  wrapTools(t, { sync: 'echo "$@" | iconv -f UTF-8 -t UTF-8 >/dev/null' })
  await copy(from, to, true)
  t.equal(sh('cat caf*', to.path('db')), 'text\n')
})

t.test('reserves the volume name until the data arrives or the move fails', { skip }, async t => {
  const [from, to] = await twoNodes(t)
  const { path } = await from.volumes.create({ name: 'db', labels: {}, options: {} })
  writeFileSync(`${path}/f`, 'x')
  await copy(from, to, false)
  t.equal(
    readdirSync(to.path('db')).length,
    1,
    'the volume is not empty, so the engine will not populate it',
  )
  await new Workspace(to, 'db', 'm1').abandon()
  t.same(readdirSync(to.path('').replace(/\/_data$/, '')), [])
  await to.volumes.create({ name: 'db', labels: {}, options: {} })
  await copy(from, to, false)
  await new Workspace(to, 'db', 'm1').abandon()
  t.same(readdirSync(to.path('db')), [], 'a pre-existing volume is kept')
  await copy(from, to, false)
  await copy(from, to, true)
  t.same(readdirSync(to.path('db')), ['f'])
})

for (const action of ['SOURCE', 'KEPT_SOURCE'] as const)
  t.test(`${action} does not leave an empty volume that passes for the data`, { skip }, async t => {
    const [from] = await twoNodes(t)
    const { path } = await from.volumes.create({ name: 'db', labels: {}, options: {} })
    for (const file of [`${path}/row`, markPath(path)]) writeFileSync(file, 'x')
    // A stopped container prevents the removal.
    t.capture(from.volumes, 'remove', async () => false)
    await cleanUpLeftover(from, 'db', { moveId: 'm1', kind: v1.VolumeLeftover.Kind[action] })
    t.same(readdirSync(path), [])
    t.notOk(readdirSync(`${path}/..`).includes('.skein-mark'))
  })

t.test('a full disk leaves nothing behind', { skip }, async t => {
  const [from, to] = await twoNodes(t)
  const { path } = await from.volumes.create({ name: 'db', labels: {}, options: {} })
  const base = to.path('').replace(/\/_data$/, '')
  sh(`mount -t tmpfs -o size=4m none ${base}`)
  t.teardown(() => sh(`umount ${base}`))
  writeFileSync(`${path}/small`, 'x')
  await copy(from, to, false)
  writeFileSync(`${path}/large`, Buffer.alloc(8_000_000, 1))
  // The final pass does not measure the data first.
  await t.rejects(copy(from, to, true), {
    code: 'ResourceExhausted',
    message: /No space left|must leave/,
  })
  await new Workspace(to, 'db', 'm1').abandon()
  t.same(readdirSync(base), [])
  await t.rejects(copy(from, to, false), {
    code: 'ResourceExhausted',
    message: /needs 8.*MB and must leave .* but only 4.*MB is free/,
  })
  await new Workspace(to, 'db', 'm1').abandon()
  t.same(readdirSync(base), [])
})

const CONTENTS = 'find . -type f -print0 | sort -z | xargs -0 sha256sum'

t.test('a changed file needs no space for a second copy', { skip }, async t => {
  const [from, to] = await twoNodes(t)
  const { path } = await from.volumes.create({ name: 'db', labels: {}, options: {} })
  const base = to.path('').replace(/\/_data$/, '')
  sh(`mount -t tmpfs -o size=6m none ${base}`)
  t.teardown(() => sh(`umount ${base}`))
  sh('head -c 3M /dev/urandom > large; head -c 2M /dev/urandom > linked; ln linked link', path)
  await copy(from, to, false)
  sh('echo more >> large; echo more >> linked', path)
  await copy(from, to, true)
  t.equal(sh(CONTENTS, to.path('db')), sh(CONTENTS, path))
})

t.test(
  'updates in place keep links and holes correct, even when interrupted',
  { skip },
  async t => {
    const [from, to] = await twoNodes(t)
    const { path } = await from.volumes.create({ name: 'db', labels: {}, options: {} })
    const base = to.path('').replace(/\/_data$/, '')
    sh(`mount -t tmpfs -o size=20m none ${base}`)
    t.teardown(() => sh(`umount -l ${base}`))
    const odd = String.raw`$'odd\n\377\\#123\\c'`
    sh(
      `echo old > a; ln a ${odd}; echo old > m; ln m n; echo old > x; echo other > y; mkdir d; echo f > d/f
     for f in punched big; do head -c 8M /dev/urandom > $f; done; truncate -s 8M filled
     find . -type f -exec touch -d @1000 {} +`,
      path,
    )
    await copy(from, to, false)
    sh(
      `rm ${odd} m y; echo new > ${odd}; echo newer > m; ln x y; rm -r d; echo file > d
     fallocate -p -o 1M -l 7M punched; echo data | dd of=filled bs=1M seek=4 conv=notrunc status=none
     head -c 8M /dev/urandom > big`,
      path,
    )
    const connect: VolumeLinks['connect'] = async (offer, nodeId) => {
      const connection = await to.links.connect(offer, nodeId)
      let bytes = 0
      connection.pause().on('data', (chunk: Buffer) => {
        if ((bytes += chunk.length) > 4_000_000) connection.destroy()
      })
      process.nextTick(() => setImmediate(() => connection.resume()))
      return connection
    }
    await t.rejects(copy(from, { ...to, links: { connect } as VolumeLinks }, false))
    await copy(from, to, true)
    // Exclude directories, because their size depends on the file system.
    const state = `${LISTING} | grep -av '^ d '; ${CONTENTS}`
    t.equal(sh(state, to.path('db')), sh(state, path))
    for (const name of ['punched', 'filled'])
      t.ok(Number(sh(`stat -c %b ${name}`, to.path('db'))) < 2_200, `${name} has holes`)
  },
)

t.test(
  'never modifies an existing volume of the same name that has other data',
  { skip },
  async t => {
    const [from, to] = await twoNodes(t)
    await from.volumes.create({ name: 'db', labels: {}, options: {} })
    const { path } = await to.volumes.create({ name: 'db', labels: {}, options: {} })
    writeFileSync(`${path}/precious`, 'x')
    await t.rejects(copy(from, to, true), {
      code: 'FailedPrecondition',
      message: /volume named db that contains other data/,
    })
    await new Workspace(to, 'db', 'm1').abandon()
    t.ok(existsSync(`${path}/precious`))
    from.volumes.users.add('writer')
    await t.rejects(copy(from, to, true), { message: 'volume db is in use by writer' })
  },
)

t.test('only the specified node can read the volume, and only while the offer is open', async t => {
  const [from, to] = await twoNodes(t)
  const [stranger] = await twoNodes(t)
  const served: string[] = []
  const open = await from.links.offer(to.nodeId, connection => {
    served.push('x')
    connection.end('data')
  })
  const read = async (links: VolumeLinks, token: string): Promise<string> => {
    const connection = await links.connect({ ...open, token }, from.nodeId)
    let text = ''
    for await (const chunk of connection) text += String(chunk)
    return text
  }
  t.equal(await read(to.links, open.token), 'data')
  t.equal(await read(to.links, 'another').catch(() => ''), '')
  await t.rejects(read(stranger.links, open.token), { code: 'PermissionDenied' })
  t.equal(
    await read(from.links, open.token).catch(() => ''),
    '',
    'another node in the cluster cannot read it',
  )
  t.equal(served.length, 1)
  open.close()
  await t.rejects(read(to.links, open.token), { code: 'Unavailable' })
})
