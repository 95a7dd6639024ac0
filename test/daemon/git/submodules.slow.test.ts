// Goal: a checkout has its submodules and LFS files, within one set of limits, and only the link's
// own server receives its credentials.
// Method: real git, git-lfs and OpenSSH, against a private and a public server on the loopback
// address.
import { execFileSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { mkdtempSync, readFileSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs'
import type { RequestListener } from 'node:http'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import t from 'tap'
import { CheckoutFiles } from '../../../cli/git-deploy/checkout.ts'
import { checkOut } from '../../../daemon/git/checkout.ts'
import { GIT_LIMITS, type GitLimits } from '../../../daemon/git/limits.ts'
import { keyPair } from '../../../daemon/git/ssh-keys.ts'
import type { GitRemote } from '../../../manager/git/runner.ts'
import { systemClock as clock } from '../../../runtime/clock.ts'
import { ensurePackages } from '../../lab/install.ts'
import { LFS_ATTRIBUTES, LOGIN, LfsStore, addSubmodule } from './forge.ts'
import { LocalRepository, TOKEN, certificate, httpsServer, sshServer } from './servers.ts'

await ensurePackages(['git', 'git-lfs', 'bubblewrap', 'openssh-client', 'openssh-server'])
for (const name of ['HTTPS_PROXY', 'https_proxy']) delete process.env[name]
// The tests commit pointers, so this machine's LFS filter must not run.
process.env['GIT_CONFIG_NOSYSTEM'] = '1'
const base = mkdtempSync(join(tmpdir(), 'skein-git-'))
t.teardown(() => rmSync(base, { recursive: true, force: true }))
const create = (name: string, format?: 'sha256'): LocalRepository =>
  new LocalRepository(join(base, name), format)
const lfs = new LfsStore()
const icons = create('icons')
const pinned = icons.commit('Pinned', { ...LFS_ATTRIBUTES, 'icon.bin': lfs.add('icon') })
icons.commit('Newer', { 'icon.bin': lfs.add('newer') })

const serve: RequestListener = (request, response) =>
  request.url?.includes('/lfs/') && request.headers.authorization === LOGIN
    ? void lfs.handle(request, response)
    : icons.handle(request, response)
const own = await httpsServer(t, serve)
const seen = new Set<string | undefined>()
/** Requests a login only below /private. */
const other = await httpsServer(t, (request, response) => {
  seen.add(request.headers.authorization)
  if (!request.url?.startsWith('/private')) request.headers.authorization = LOGIN
  serve(request, response)
})
t.beforeEach(() => void Object.assign(lfs, { storage: other, excess: '' }))

async function fetched(
  { dir }: LocalRepository,
  limits: Partial<GitLimits> = {},
  access: Partial<GitRemote> = {},
) {
  const remote = { url: `${own}/${basename(dir)}`, token: TOKEN, username: '', sshKey: '' }
  const checkout = await checkOut(
    { clock, directory: join(base, 'out'), minFreeBytes: 0, limits: { ...GIT_LIMITS, ...limits } },
    { ...remote, hostKeys: [], caPem: certificate.rootPem, ...access },
    { stack: 'shop', branch: 'main', paths: [] },
    new AbortController().signal,
  )
  const root = join(checkout.source, 'shop')
  const read = (path: string): string => {
    new CheckoutFiles(root, checkout.unfetched).require(path)
    return readFileSync(join(root, path), 'utf8')
  }
  return { ...checkout, root, read }
}

t.test(
  'fetches relative, nested, SSH-style and public submodules with their LFS files',
  async t => {
    const [shop, theme] = [create('shop'), create('theme')]
    shop.commit('Logo', {
      ...LFS_ATTRIBUTES,
      'a b/ü.bin': lfs.add('logo'),
      'b.bin': lfs.add('logo'),
    })
    addSubmodule(
      shop,
      'web/theme',
      '../theme',
      addSubmodule(theme, 'my icons', 'git@127.0.0.1:icons', pinned),
    )
    addSubmodule(shop, 'public', `${other}/icons`, pinned)
    const { read, root, unfetched } = await fetched(shop)
    t.same(unfetched, [])
    const paths = ['a b/ü.bin', 'b.bin', 'public/icon.bin', 'web/theme/my icons/icon.bin']
    t.same(paths.map(read), ['logo', 'logo', 'icon', 'icon'])
    t.same(readdirSync(join(root, 'public')), ['.gitattributes', 'icon.bin'])
    t.has(statSync(join(root, 'public/icon.bin')), { uid: 0, gid: 0, mode: 0o100644 })
    const tracked = execFileSync('git', [
      '-C',
      `${root}/..`,
      `--work-tree=${root}`,
      'ls-files',
      '-z',
      '--recurse-submodules',
      '*.bin',
    ])
    t.same(tracked.toString().split('\0'), [...paths, ''], 'data directories receive tracked files')
  },
)

t.test('a SHA-256 repository works, with its submodules and LFS files', async t => {
  const [shop, lib] = [create('long', 'sha256'), create('long-lib', 'sha256')]
  const id = lib.commit('Add', { ...LFS_ATTRIBUTES, 'a.bin': lfs.add('long') })
  const head = addSubmodule(shop, 'lib', '../long-lib', id)
  const { commit, read } = await fetched(shop)
  t.same([commit, commit.length, read('lib/a.bin')], [head, 64, 'long'])
})

t.test('an SSH link fetches both with its key, from a server that sends only branches', async t => {
  const shop = create('ssh')
  addSubmodule(shop, 'icons', '../icons', pinned)
  addSubmodule(shop, 'https', `${own}/icons`, pinned)
  const grant = JSON.stringify({ href: `${own}/icons/info/lfs`, header: { Authorization: LOGIN } })
  const script = `case $SSH_ORIGINAL_COMMAND in
    git-lfs-authenticate*) echo '${grant}' ;;
    "git-upload-pack '/ssh'") git-upload-pack ${shop.dir} ;;
    "git-upload-pack '/icons'") git-upload-pack ${icons.dir} ;;
    *) exit 1 ;; esac`
  writeFileSync(join(base, 'shell'), script)
  const { privateKey: sshKey, publicKey } = await keyPair({ clock, limits: GIT_LIMITS }, '')
  const { port, hostKey } = await sshServer(t, shop, publicKey, `sh ${base}/shell`)
  const url = `ssh://root@127.0.0.1:${port}/ssh`
  const { read } = await fetched(shop, {}, { url, token: '', sshKey, hostKeys: [hostKey] })
  t.same(['icons/icon.bin', 'https/icon.bin'].map(read), ['icon', 'icon'])
})

t.test('what cannot be fetched is an error, with its cause, only where it is needed', async t => {
  const shop = create('partial')
  shop.commit('Add', {
    ...LFS_ATTRIBUTES,
    'kept.bin': lfs.add('kept'),
    'lost.bin': new LfsStore().add('lost'),
  })
  shop.git('config', '-f', '.gitmodules', 'submodule.name.of.skipped.update', 'none')
  const cases = [
    ['file', `file://${icons.dir}`, pinned, /must have the form/],
    ['ext', 'ext::true', pinned, /must have the form/],
    ['private', `${other}/private`, pinned, /authentication failed/],
    ['unpushed', '../icons', '1'.repeat(40), /commit does not exist/],
    ['skipped', '../icons', pinned, /update = none/],
  ] as const
  for (const [path, url, commit] of cases) addSubmodule(shop, path, url, commit)
  const { read } = await fetched(shop)
  t.equal(read('kept.bin'), 'kept')
  t.throws(() => read('lost.bin'), /stored in Git LFS.*Object does not exist/)
  for (const [path, , , error] of cases) t.throws(() => read(`${path}/icon.bin`), error)
})

t.test('only the needed content of an unavailable server is awaited', async t => {
  const down = await httpsServer(t, (_request, response) => void response.writeHead(503).end())
  const shop = create('outage')
  shop.commit('Add', {
    ...LFS_ATTRIBUTES,
    'a.bin': lfs.add('a'),
    '.lfsconfig': `[lfs]\nurl = ${down}/lfs\n`,
  })
  for (const path of ['lib', 'docs']) addSubmodule(shop, path, `${down}/icons`, pinned)
  addSubmodule(shop, 'unpushed', '../icons', '1'.repeat(40))
  const { root, unfetched } = await fetched(shop)
  const files = new CheckoutFiles(root, unfetched)
  for (const path of ['a.bin', 'lib/a', 'unpushed/a']) t.throws(() => files.require(path))
  t.strictSame([...files.awaited], ['all LFS files of the repository', 'submodule lib'])
})

t.test('no other server receives the token, even if it requests a login', async t => {
  const shop = create('elsewhere')
  shop.commit('Add', { ...LFS_ATTRIBUTES, 'a.bin': lfs.add('a') })
  const readFrom = async (url: string): Promise<string> => {
    shop.commit('Configure', { '.lfsconfig': `[lfs]\nurl = ${url}\n` })
    return (await fetched(shop)).read('a.bin')
  }
  t.equal(await readFrom(`${own}/lfs`), 'a')
  t.equal(await readFrom(`${other}/lfs`), 'a')
  await t.rejects(readFrom(`${other}/private/lfs`), /authentication failed/)
  await t.rejects(readFrom(`file://${icons.dir}`), /must have the form/)
  lfs.storage = `${other}/private`
  await t.rejects(readFrom(`${own}/lfs`), /was not fetched/)
  t.same([...seen], [undefined])
})

t.test('submodules and LFS files count against the limits of the checkout', async t => {
  const [shop, lib] = [create('large'), create('large-lib')]
  const content = randomBytes(600_000).toString('base64')
  const id = lib.commit('Add', { content })
  for (const path of ['a', 'b']) addSubmodule(shop, path, '../large-lib', id)
  const sizes = [
    [{ fetchedBytes: 2 ** 20 }, /download is larger than 1 MiB/],
    [{ checkoutBytes: 2 ** 20 }, /files are larger than 1 MiB/],
  ] as const
  const counts = [
    [{ entries: 4 }, /more than 4 files/],
    [{ submodules: 1 }, /more than 1 submodules/],
  ] as const
  for (const [limits, reason] of [...sizes, ...counts]) {
    const { unfetched, root } = await fetched(shop, limits)
    t.match(unfetched, [{ path: 'b', reason }])
    t.same(readdirSync(join(root, 'b')), [])
  }
  const small = { 'a.bin': lfs.add('a'), 'b.bin': lfs.add('b') }
  lib.commit('Grow', { ...LFS_ATTRIBUTES, ...small, 'large.bin': lfs.add(content) })
  for (const [limits, reason] of sizes)
    t.match((await fetched(lib, limits)).unfetched, [{ kind: 'lfs', reason }])
  lib.commit('Exclude', { '.lfsconfig': '[lfs]\nfetchexclude = large.bin\n' })
  const { read } = await fetched(lib, { checkoutBytes: 2 ** 20 })
  t.equal(read('a.bin'), 'a')
  t.throws(() => read('large.bin'), /\.lfsconfig excludes it/)
  lfs.excess = content
  t.match((await fetched(lib)).unfetched, [{ reason: /sent more than the pointers declare/ }])
})
