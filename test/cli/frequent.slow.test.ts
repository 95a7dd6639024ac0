// Goal: a frequent command's own bundle behaves like the full bundle, and loads no costly module.
// Method: run both built bundles against a fake daemon, and compare everything that they print.
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, mkdtempSync, readFileSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import t from 'tap'
import { FREQUENT_COMMANDS, bundleName, frequentCommand } from '../../cli/frequent.ts'
import { make } from '../../proto/codec.ts'
import { v1 } from '../../proto/index.ts'
import { aService, aTask } from './builders.ts'
import { FakeDaemon } from './fake-daemon.ts'

const DIST = resolve(import.meta.dirname, '../../dist')
const dir = mkdtempSync(join(tmpdir(), 'skein-frequent-'))
t.teardown(() => rmSync(dir, { recursive: true }))

// In this copy, every command has the full bundle.
for (const part of ['cli', 'package.json'])
  cpSync(join(DIST, part), join(dir, 'full', part), { recursive: true })
for (const command of Object.keys(FREQUENT_COMMANDS))
  cpSync(join(DIST, 'cli/bundle.js'), join(dir, `full/cli/${bundleName(command)}.js`))
writeFileSync(
  join(dir, 'list.cjs'),
  `process.on('exit', () => fs.writeFileSync('${dir}/loaded', process.moduleLoadList.join('\\n')))
  const fs = require('node:fs')`,
)

const daemon = new FakeDaemon()
const web = daemon.putService(aService(), true)
const status = make(v1.TaskStatus, { ...aTask(web).status, container: { containerId: 'c1' } })
daemon.putTask({ ...aTask(web), status })
await daemon.listen(join(dir, 'control.sock'))
const docker = createServer(({ method, url = '' }, response) => {
  const code = method === 'POST' ? 201 : url.startsWith('/exec/') ? 200 : 404
  response.writeHead(code).end('{"Id":"e1","ExitCode":0}')
}).on('upgrade', (_request, socket: Socket) => {
  socket.resume().write('HTTP/1.1 101 UPGRADED\r\nConnection: Upgrade\r\nUpgrade: tcp\r\n\r\n')
  socket.end('\x01\0\0\0\0\0\0\x05done\n')
})
await once(docker.listen(join(dir, 'skein.sock')), 'listening')
t.teardown(() => (docker.close(), daemon.close()))

function skein(dist: string, line: string): Promise<string> {
  const argv = ['-r', join(dir, 'list.cjs'), '--', join(dist, 'cli/main.js'), ...line.split(' ')]
  const cache = join(dir, dist === DIST ? 'own' : 'full')
  const env = { SKEIN_HOST: join(dir, 'control.sock'), XDG_CACHE_HOME: cache }
  return new Promise(resolve => {
    execFile(process.execPath, argv, { env }, (error, stdout, stderr) =>
      resolve(`${stdout}${stderr}exit ${error?.code ?? 0}`),
    )
  })
}

const EXPECTED: Readonly<Record<string, RegExp>> = {
  'service ls': /web +replicated +1\/2.*exit 0/s,
  'service ls --format {{.Name}}': /^web\nexit 0/,
  'service ls --help': /Examples.*exit 0/s,
  ps: /web\.1 .*exit 0/s,
  '--color never ps wbe': /did you mean web.*exit 1/s,
  status: /No problems.*exit 0/s,
  'status --fromat': /--format.*exit 125/s,
  'logs web': /web\.1.*hello.*exit 0/s,
  'exec web true': /^done\nexit 0/,
  'exec wbe true': /did you mean web.*exit 1/s,
  '-c nowhere ps': /context.*exit 1/s,
  '-H https://127.0.0.1:1 logs web': /SKEIN_TOKEN.*exit 125/s,
}
for (const [line, expected] of Object.entries(EXPECTED))
  t.test(`skein ${line}`, async t => {
    t.ok(frequentCommand(line.split(' ')))
    const output = await skein(DIST, line)
    t.match(output, expected)
    if (output.endsWith('exit 0')) {
      const costly = /^NativeModule (child_process|fs\/promises|perf_hooks)$/gm
      t.strictSame(readFileSync(join(dir, 'loaded'), 'utf8').match(costly), null)
    }
    t.equal(output, await skein(join(dir, 'full'), line))
  })

t.test('each command has run, and has its own bytecode cache', async t => {
  t.strictSame(
    readdirSync(join(dir, 'own/skein')).toSorted(),
    Object.keys(FREQUENT_COMMANDS).map(command => `cli-bytecode-${bundleName(command)}`),
  )
})

t.test('no bundle calls a method that it lacks', async t => {
  for (const command of Object.keys(FREQUENT_COMMANDS)) {
    const code = readFileSync(join(DIST, `cli/${bundleName(command)}.js`), 'utf8')
    // The decorator helper in grpc-js has a `context.access` of its own.
    const computed = /(?<!context(In)?\.)\b(access|control|local)\d*\[/
    t.notOk(computed.test(code), `${command} computes no method name`)
  }
})

t.test('other command lines use the full bundle', async t => {
  for (const line of ['service', 'service ps', 'help ps', '-H', '-H ps', '__complete ps', '-v ps'])
    t.equal(frequentCommand(line.split(' ')), undefined, line)
})
