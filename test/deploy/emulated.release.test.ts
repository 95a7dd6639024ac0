// Goal: the CLI and the daemon of the arm64 Debian package start, create a cluster, and keep its
// state when the daemon is killed.
// Method: unpack the package over the Debian tools of the arm64 image, and run it under QEMU. Host
// checks only warn, because there is no engine, and QEMU does not emulate netfilter's sockets.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { VERSION } from '../../daemon/version.ts'
import { EMULATED_ADDRESS, emulatorFiles, runEmulated } from '../lab/emulated.ts'
import { builtPackages, unpackPackage } from '../support/packages.ts'

const START_DAEMON = `skein daemon --hostname arm --host-checks warn >&2 &
  until [ -S /run/skein/control.sock ]; do kill -0 $!; sleep 1; done`

const emulator = await emulatorFiles(line => t.comment(line))
const packages = await builtPackages('arm64')
const root = mkdtempSync(join(tmpdir(), 'skein-arm64-'))
t.teardown(() => rmSync(root, { recursive: true }))
await unpackPackage(join(packages, `skein-${VERSION}-image-arm64.tar`), root)
rmSync(join(root, 'usr/lib/skein'), { recursive: true })
await unpackPackage(join(packages, `skein_${VERSION}_arm64.deb`), root)
const run = (...lines: readonly string[]): Promise<string> =>
  runEmulated(emulator, root, lines.join('\n'))

t.test('the CLI runs on arm64', async t => {
  const output = await run('/usr/lib/skein/bin/node -p process.arch', 'skein --version')
  t.equal(output, `arm64\n${VERSION}\n`)
})

t.test('the daemon creates a cluster', async t => {
  const output = await run(
    START_DAEMON,
    `skein swarm init --advertise-addr ${EMULATED_ADDRESS}`,
    'echo hunter2 | skein secret create password -',
    'skein node ls',
  )
  t.comment(output)
  t.match(output, /Swarm initialized[^]* arm .* Leader/)
})

t.test('it has the same state after it was killed', async t => {
  const list = "skein secret ls --format '{{.Name}}'"
  t.equal(await run(START_DAEMON, `for try in 1 2 3 4 5; do ${list} && break; done`), 'password\n')
})
