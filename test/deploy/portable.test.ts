// Goal: the npm package's CLI needs no shell, native module or Linux-only interface, and its
// launcher starts the daemon with the same settings as the shell launcher.
// Method: inspect the package's contents, and run its launcher with an empty PATH while
// process.platform reports another system. This is no substitute for a run on macOS or Windows.
import { spawnSync } from 'node:child_process'
import { mkdtempSync, readFileSync, readdirSync, rmSync } from 'node:fs'
import { isBuiltin } from 'node:module'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import t from 'tap'
import { posixMode, posixPath } from '../../cli/local-files.ts'
import { npmTree } from '../../deploy/package/npm.ts'
import { asObject } from '../../runtime/json.ts'
import { daemonLaunch } from '../bench/launcher.ts'

const stage = mkdtempSync(join(tmpdir(), 'skein-npm-'))
t.teardown(() => rmSync(stage, { recursive: true }))
npmTree(resolve(import.meta.dirname, '../..'), stage)
const files = readdirSync(stage, { recursive: true, encoding: 'utf8' })
const read = (file: string): string => readFileSync(join(stage, file), 'utf8')
const manifestOf = (file: string) => asObject(JSON.parse(read(file)))
const launcher = String(asObject(manifestOf('package.json')['bin'])['skein'])

/** Loads the built-in modules first, because they depend on the real platform. */
const pretend = (platform: string): string =>
  `data:text/javascript,${encodeURIComponent(`
    import 'node:child_process'; import 'node:net'; import 'node:os'; import 'node:path'
    Object.defineProperty(process, 'platform', { value: '${platform}' })
    delete process.getuid; delete process.getgid`)}`

const skein = (platform: string, ...args: readonly string[]) =>
  spawnSync(process.execPath, ['--import', pretend(platform), join(stage, launcher), ...args], {
    encoding: 'utf8',
    env: { PATH: '', APPDATA: join(stage, 'AppData') },
  })

t.test('the package installs on any system without running a script', async t => {
  const manifests = files.filter(file => file.endsWith('package.json') && !file.startsWith('dist'))
  t.ok(manifests.length > 10)
  const restricted = manifests.filter(file =>
    ['os', 'cpu', 'libc', 'scripts', 'gypfile'].some(key => key in manifestOf(file)),
  )
  t.strictSame(restricted, [])
  t.strictSame(
    files.filter(file => /\.(?:node|gyp)$/.test(file)),
    [],
  )
})

t.test('the CLI imports only built-in modules and uses no Linux-only path', async t => {
  const chunks = files.filter(file => /^dist\/cli\/.*\.js$/.test(file))
  const text = chunks.map(read).join('\n')
  const imports = [...text.matchAll(/\b(?:require|import)\("([\w@][\w:/.-]*)"/g)]
  t.ok(imports.length > 10)
  t.strictSame(
    imports.map(([, name = '']) => name).filter(name => !isBuiltin(name)),
    [],
  )
  t.equal(/["'`]\/(?:proc|sys|tmp)\/|\bshell:!0|process\.get[ug]id\(/.exec(text)?.[0], undefined)
})

t.test('the launcher and the unit give the daemon the settings of the shell launcher', async t => {
  const flags = daemonLaunch().execArgv.join(' ')
  t.equal(read(launcher).split('\n', 1)[0], `#!/usr/bin/env -S node ${flags} --`)
  const exported = [...read('deploy/skein').matchAll(/export (\w+)="\$\{\1:-(.+)\}"/g)]
  const variables = exported.map(([, name, value]) => `${name}=${value}`).join(' ')
  t.match(read('deploy/systemd/skein.service'), `\nEnvironment=${variables}\n`)
  const daemon = spawnSync(join(stage, launcher), ['daemon', '--config', 'none.yml'])
  t.match(String(daemon.stderr), /none\.yml/, 'the daemon receives its arguments')
})

t.test('on other systems, the CLI runs and host commands report that they need Linux', async t => {
  t.match(skein('win32', 'context', 'create', '-H', 'ssh://h1', 'one'), { status: 0, stderr: /^$/ })
  t.match(read('AppData/skein/contexts/one.json'), 'ssh://h1')
  t.match(skein('darwin', '-H', '/nowhere', 'ps'), { status: 1, stderr: /only on Linux[^]*login/ })
  for (const words of [['daemon'], ['doctor'], ['manager', 'repair']])
    t.match(skein('darwin', ...words), { status: 1, stderr: /requires Linux/ })
})

t.test('Windows paths and modes are converted for Compose files', async t => {
  t.equal(posixPath('app\\compose.yml', 'C:\\Users\\ann', 'win32'), '/Users/ann/app/compose.yml')
  t.equal(posixPath('c:/srv', 'C:\\Users', 'win32'), '/srv')
  t.equal(posixPath('.', '\\\\wsl$\\Debian\\home\\ann', 'win32'), '/home/ann')
  t.throws(() => posixPath('D:\\app', 'C:\\Users', 'win32'), /another drive/)
  t.equal(posixMode(0o40666, 'win32'), 0o40755)
  t.equal(posixMode(0o100600, 'darwin'), 0o100600)
})
