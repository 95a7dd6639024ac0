// Goal: the built programs behave like their sources, even where a package is loaded on demand.
// Method: run the output of `npm run build` as a user would.
import { spawnSync } from 'node:child_process'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import t from 'tap'

const root = resolve(import.meta.dirname, '../..')
const run = (program: string, ...args: readonly string[]) =>
  spawnSync(program, args, { cwd: root, encoding: 'utf8' })
const skein = (...args: readonly string[]) => run(join(root, 'deploy/skein'), ...args)

if (!existsSync(join(root, 'dist'))) run('npm', 'run', 'build')

t.test('skein prints a compose file in its resolved form', async t => {
  const dir = t.testdir({ 'compose.yml': 'services: { web: { image: "nginx:${TAG:-1}" } }\n' })
  const { stdout, stderr } = skein('stack', 'config', '-c', join(dir, 'compose.yml'))
  t.equal(stderr, '')
  t.equal(stdout, 'services:\n  web:\n    image: nginx:1\n')
})

t.test('the npm launcher names the cause if Node.js is older than `engines` allows', async t => {
  const { engines } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
  const major = Number(engines.node.replace('>=', ''))
  const launchOn = (version: string) => {
    const pretend = `Object.defineProperty(process.versions, 'node', { value: '${version}' })`
    const preload = `--import=data:text/javascript,${encodeURIComponent(pretend)}`
    return run(process.execPath, preload, 'deploy/skein.mjs', '--version')
  }
  t.match(launchOn(`${major - 1}.9.0`), { status: 1, stderr: `needs Node.js ${major} or newer` })
  t.equal(launchOn(`${major}.0.0`).status, 0)
})

t.test('the daemon reads a configuration file and reports its errors', async t => {
  const dir = t.testdir({ 'skein.yml': 'log-levle: info\n', 'bad.yml': 'log-level: [\n' })
  const daemon = (file: string) => skein('daemon', '--config', join(dir, file))
  t.match(daemon('skein.yml'), { status: 1, stderr: /skein\.yml: log-levle: unknown option/ })
  t.match(daemon('bad.yml'), { status: 1, stderr: /bad\.yml:2:/ })
  t.match(daemon('none.yml'), { status: 1, stderr: /none\.yml/ })
})

t.test('doctor reports missing requirements without a running daemon', async t => {
  const dir = t.testdir()
  const config = join(dir, 'skein.yml')
  writeFileSync(config, `data-dir: ${dir}\nrun-dir: ${dir}\nengine-socket: ${dir}/none.sock\n`)
  const { status, stdout } = skein('doctor', '--config', config)
  t.equal(status, 1)
  t.match(
    stdout,
    /^fault +engine +Docker Engine is not responding on .*\n +next: install Docker Engine/m,
  )
  const json = skein('doctor', '--config', config, '--format', 'json')
  t.equal(json.status, 1)
  const findings = json.stdout
    .trim()
    .split('\n')
    .map(line => JSON.parse(line) as { Part: string })
  t.match(
    findings.find(({ Part: part }) => part === 'engine'),
    { Verdict: 'fault', Text: /is not responding/, Next: /^install Docker Engine/ },
  )
  t.match(skein('doctor', '--help').stdout, /--manager <host:port...>/)
})
