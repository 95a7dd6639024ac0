// Goal: a copy ends when rsync has finished, even if rsync misses its own signal to exit, and a
// copy that only waits is neither ended nor taken for complete.
// Method: run Debian 13's rsync with a library whose poll(2) continues after the first signal, as
// if that had arrived just before the call. An affected rsync then idles for 60 s every time.
import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { duplexPair } from 'node:stream'
import { setTimeout } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { hostCommands } from '../../../agent/tools/commands.ts'
import { LocalCopy } from '../../../agent/volumes/local-copy.ts'
import { fetchByRsync, moduleConfig, serveRsync } from '../../../agent/volumes/rsync.ts'
import { systemPinDirectory } from '../../../runtime/pinned-file.ts'
import { ensurePackages } from '../../lab/install.ts'
import { loaderCommand, unpacked } from '../../lab/unpacked.ts'
import { wrapTools } from '../../support/wrapped-tools.ts'

const PACKAGES =
  'rsync libc6 libacl1 liblz4-1 libpopt0 libssl3t64 libxxhash0 libzstd1 zlib1g libidn2-0 libunistring5'
const LATE_POLL = `#define _GNU_SOURCE
#include <poll.h>
#include <time.h>
int poll(struct pollfd *fds, nfds_t count, int ms) {
  struct timespec limit = {ms / 1000, ms % 1000 * 1000000}, *timeout = ms < 0 ? 0 : &limit;
  int ready = ppoll(fds, count, timeout, 0);
  return ready < 0 ? ppoll(fds, count, timeout, 0) : ready;
}`
/** A third of the time for which rsync would idle. */
const LIMIT_MS = 20_000

await ensurePackages(['gcc', 'libc6-dev'])
const root = await unpacked('trixie', PACKAGES.split(' '), line => t.comment(line))

function withLateRsync(t: Test) {
  const dir = t.testdir({ source: { file: 'content' }, 'late.c': LATE_POLL })
  execFileSync('gcc', ['-shared', '-fPIC', '-o', 'late.so', 'late.c'], { cwd: dir })
  const rsync = `${loaderCommand(root).join(' ')} --preload ${dir}/late.so ${root}/usr/bin/rsync`
  wrapTools(t, { rsync: `[ "$1" != --server ] || exec rsync "$@"\nexec ${rsync} "$@"` })
  mkdirSync(`${dir}/copy`)
  return { dir, source: `${dir}/source`, copy: `${dir}/copy` }
}

t.test("a checkpoint's last pass does not wait for a finished rsync", async t => {
  const { source, copy } = withLateRsync(t)
  const deps = { commands: hostCommands, pinDirectory: systemPinDirectory }
  const signal = AbortSignal.timeout(LIMIT_MS)
  await new LocalCopy(deps, source, copy).update({ isInUse: false, signal })
  t.equal(readFileSync(`${copy}/file`, 'utf8'), 'content')
})

t.test("a move's last pass waits for a silent peer, but not for a finished rsync", async t => {
  const { dir, source, copy } = withLateRsync(t)
  writeFileSync(`${dir}/config`, moduleConfig(source))
  const [near, far] = duplexPair()
  const signal = AbortSignal.timeout(LIMIT_MS)
  const pass = { path: copy, isInUse: false, hasHoles: false, signal, onProgress: () => undefined }
  const fetched = fetchByRsync(near, pass)
  t.equal(await Promise.race([fetched, setTimeout(2_000, 'waiting')]), 'waiting')
  t.notOk(existsSync(`${copy}/file`))
  serveRsync(`${dir}/config`, far, false)
  await fetched
  t.equal(readFileSync(`${copy}/file`, 'utf8'), 'content')
})
