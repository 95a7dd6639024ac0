// Goal: a bundle gives a container the client's files, an edit changes few chunks, an invalid
// archive writes nothing outside its directory, and files stay for as long as a task uses them.
// Method: pack real directories with the CLI's code, and unpack them with the agent's code.
import * as fs from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import tar, { type Header } from 'tar-stream'
import { withUnpackedBundles } from '../../../agent/bundles/mounts.ts'
import { UnpackedBundles } from '../../../agent/bundles/unpacked.ts'
import { findPath } from '../../../cli/find-path.ts'
import { packBundle } from '../../../cli/stack/bundle/pack.ts'
import { make } from '../../../proto/codec.ts'
import { type ContainerSpecInit, MountType, v1 } from '../../../proto/index.ts'
import { systemClock } from '../../../runtime/clock.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { systemFs } from '../../../runtime/fs.ts'
import { systemHostPaths } from '../../../runtime/host-paths.ts'
import { systemPinDirectory } from '../../../runtime/pinned-file.ts'
import { bundleTree, type FileTree } from '../../../services/compose/objects/file-tree.ts'
import { BUNDLE_LIMITS, type Bundle } from '../../../services/project/bundle.ts'

const { signal } = new AbortController()
const OWNER = { uid: process.getuid!(), gid: process.getgid!() }
const SITE = { type: MountType.TMPFS, target: '/site', readOnly: true, bundle: 'hash' }

const treeOf = (path: string) => bundleTree(path, { fileName: '', env: {}, findPath }) as FileTree
const hashesOf = ({ index }: Bundle): string[] =>
  Buffer.from(index).toString('hex').match(/.{64}/g)!

/** Packs the files as if they had this owner. */
function pack(path: string, uid = 0): Promise<Bundle> {
  const tree = treeOf(path)
  const files = new Map([...tree.files].map(([name, file]) => [name, { ...file, uid, gid: 0 }]))
  const entries = tree.entries.map(entry => ({ ...entry, uid, gid: 0 }))
  return packBundle({ ...tree, files, entries }, false, signal)
}

async function* bytesOf(bundle: Bundle): AsyncGenerator<Uint8Array> {
  for (const position of hashesOf(bundle).keys()) yield await bundle.chunk(position)
}

function agent(dir: string, archive: () => AsyncIterable<Uint8Array>) {
  const reads: string[] = []
  const unpacked = new UnpackedBundles({
    directory: join(dir, 'unpacked'),
    bundles: {
      read(stack, hash) {
        reads.push(`${stack}/${hash}`)
        return archive()
      },
    },
    fs: systemFs,
    pinDirectory: systemPinDirectory,
    clock: systemClock,
    idOffset: async () => OWNER,
    finish: async () => undefined,
  })
  const deps = { unpacked, hostPaths: systemHostPaths() }
  const mount = async (id: string, container: ContainerSpecInit = { mounts: [SITE] }) => {
    const serviceLabels = { 'com.docker.stack.namespace': 'shop' }
    const task = make(v1.Task, { id, serviceLabels, spec: { container } })
    return (await withUnpackedBundles(deps, task, task.spec!.container!.mounts, signal))[0]!.source
  }
  return { unpacked, mount, reads }
}

async function smallSite(t: Test) {
  const dir = t.testdir({ site: { 'index.html': 'home' } })
  const bundle = await pack(join(dir, 'site'))
  return { dir, bundle, start: () => agent(dir, () => bytesOf(bundle)) }
}

t.test('files, modes, links and empty directories arrive', async t => {
  const long = 'é'.repeat(100)
  const large = Buffer.alloc(2.5 * 2 ** 20 + 1, 'abcdefg')
  const dir = t.testdir({
    shared: 'shared',
    site: { [long]: { large }, empty: {}, none: '', run: 'x', '.git': { HEAD: 'main' } },
  })
  fs.chmodSync(join(dir, 'site/run'), 0o4750)
  fs.symlinkSync('../shared', join(dir, 'site/outside'))
  fs.symlinkSync('run', join(dir, 'site/inside'))
  const bundle = await pack(join(dir, 'site'))
  const site = await agent(dir, () => bytesOf(bundle)).mount('a')
  t.same(fs.readdirSync(site).toSorted(), ['empty', 'inside', 'none', 'outside', 'run', long])
  t.ok(fs.readFileSync(join(site, long, 'large')).equals(large))
  t.equal(fs.readFileSync(join(site, 'outside'), 'utf8'), 'shared')
  t.equal(fs.readlinkSync(join(site, 'inside')), 'run')
  t.equal(fs.statSync(join(site, 'run')).mode & 0o7777, 0o750)
  t.ok(fs.statSync(join(site, 'run')).mtimeMs > 1_000, 'files get the time of unpacking')
  const single = await pack(join(dir, 'site', long, 'large'))
  const file = await agent(join(dir, 'other'), () => bytesOf(single)).mount('a')
  t.ok(fs.readFileSync(file).equals(large), 'a single file')
})

t.test('the owner is part of a bundle only if it decides who can read a file', async t => {
  const file = join(t.testdir({ key: 'k' }), 'key')
  fs.chmodSync(file, 0o644)
  const before = hashesOf(await pack(file, 501))
  fs.utimesSync(file, 1, 1)
  fs.chmodSync(file, 0o664)
  t.same(hashesOf(await pack(file, 1_000)), before)
  fs.chmodSync(file, 0o600)
  t.notSame(hashesOf(await pack(file, 1_000_000)), hashesOf(await pack(file, 1_000_001)))
})

t.test('a new file changes few chunks', async t => {
  const pages = Array.from({ length: 1_000 }, (_, n) => [`p${n}`, `${n} `.repeat(1_000)])
  const dir = t.testdir(Object.fromEntries(pages))
  const before = new Set(hashesOf(await pack(dir)))
  fs.writeFileSync(join(dir, 'p0-new'), 'new')
  const bundle = await pack(dir)
  t.ok(hashesOf(bundle).filter(hash => !before.has(hash)).length < before.size / 2)
  for await (const chunk of bytesOf(bundle)) t.ok(chunk.length <= BUNDLE_LIMITS.chunkBytes)
  fs.writeFileSync(join(dir, 'p0-new'), 'NEW')
  await t.rejects(bundle.chunk(0), /changed during the deploy/)
})

t.test('tasks share files until the last one is released, also across a restart', async t => {
  const { start } = await smallSite(t)
  const first = start()
  const [a, b] = await Promise.all([first.mount('a'), first.mount('b')])
  t.equal(a, b)
  t.same(first.reads, ['shop/hash'])
  const writable = { mounts: [{ ...SITE, readOnly: false }] }
  const copies = [await first.mount('c', writable), await first.mount('d', writable)]
  const { unpacked } = start()
  const spec = make(v1.TaskSpec, { container: { mounts: [SITE] } })
  await unpacked.release({ id: 'a', spec })
  await unpacked.keepOnly(new Set(['a', 'b', 'c']))
  t.same([a, ...copies].map(fs.existsSync), [true, true, false])
  await unpacked.release({ id: 'b', spec })
  await unpacked.keepOnly(new Set(['a', 'b', 'c']))
  t.notOk(fs.existsSync(a))
})

t.test('nested mounts and secrets get mount points', async t => {
  const { dir, start } = await smallSite(t)
  const site = await start().mount('a', {
    mounts: [
      SITE,
      { type: MountType.VOLUME, source: 'v', target: '/site/var/cache' },
      { type: MountType.BIND, source: join(dir, 'site/index.html'), target: '/site/bound' },
      { ...SITE, target: '/site/inner' },
    ],
    secrets: [{ file: { name: '/site/token' } }],
  })
  t.same(
    ['var/cache', 'bound', 'inner', 'token'].map(name => fs.statSync(join(site, name)).isFile()),
    [false, true, false, true],
  )
})

t.test('a failed transfer reports its cause and leaves no partial files in use', async t => {
  const { dir, bundle, start } = await smallSite(t)
  for (const length of [0, 1_026]) {
    const failing = agent(dir, async function* () {
      if (length > 0) yield (await bundle.chunk(0)).subarray(0, length)
      throw new StatusError('Unavailable', 'no node has the files')
    })
    await t.rejects(failing.mount('a'), { code: 'Unavailable', message: 'no node has the files' })
  }
  t.equal(fs.readFileSync(join(await start().mount('a'), 'index.html'), 'utf8'), 'home')
})

t.test('invalid archives are rejected', async t => {
  const dir = t.testdir({ outside: {} })
  const linkname = join(dir, 'outside')
  const root = { name: '.', type: 'directory' } as const
  const cases: readonly [RegExp, ...(Partial<Header> & { name: string })[]][] = [
    [/is empty/],
    [/normalized/, root, { name: '../../../outside/x' }],
    [/normalized/, root, { name: '/outside/x' }],
    [/not inside/, root, { name: 'l', type: 'symlink', linkname }, { name: 'l/x' }],
    [/unsupported type/, { name: '.', type: 'symlink', linkname }],
    [/unsupported type/, root, { name: 'l', type: 'link', linkname }],
    [/unsupported type/, root, { name: 'd', type: 'character-device' }],
  ]
  for (const [message, ...headers] of cases) {
    const archive = tar.pack()
    for (const header of headers)
      if (header.type) archive.entry({ ...header })
      else archive.entry({ ...header }, 'x')
    archive.finalize()
    await t.rejects(agent(dir, () => archive as AsyncIterable<Uint8Array>).mount('a'), message)
  }
  t.same(fs.readdirSync(linkname), [])
})
