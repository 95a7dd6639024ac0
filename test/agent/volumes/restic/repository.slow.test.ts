// Goal: a repository is created only if it never existed, a backup waits for active locks but not
// for stale ones, restic can be cancelled, and errors report their cause.
// Method: run both versions of restic against directories, and against a loopback server that
// imitates S3 errors.
import t from 'tap'
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readFileSync, readdirSync, rmSync, truncateSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { getPriority, hostname } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { hostCommands } from '../../../../agent/tools/commands.ts'
import { DEFAULT_PASSWORD } from '../../../../services/backup/password.ts'
import { LOCK_OWNER } from '../../../../agent/volumes/restic/process.ts'
import { type Clock, systemClock } from '../../../../runtime/clock.ts'
import { cheapRepository, plainRestic, withEachRestic } from '../../../support/restic.ts'
import { Fixture, unprivileged } from './fixture.ts'

const MINUTE = 60_000
const locks = ({ repository }: Fixture): readonly string[] =>
  readdirSync(`${repository}/locks`).filter(name => name.length === 64)

async function untilLocked(f: Fixture): Promise<void> {
  for (let tries = 0; tries < 3_000 && locks(f).length === 0; tries++) await delay(20)
}

/** Returns a clock that advances four minutes on each wait, without any real delay. */
function fastForwardClock(): Clock & { readonly waitedMs: () => number } {
  let waitedMs = 0
  return {
    ...systemClock,
    waitedMs: () => waitedMs,
    monotonic: () => waitedMs,
    after(_, act) {
      waitedMs += 4 * MINUTE
      return systemClock.after(0, act)
    },
  }
}

t.test('runs bulk work at low priority, unless containers are waiting for it', async t => {
  const { signal } = new AbortController()
  const niceness = async (isUrgent: boolean): Promise<number> =>
    Number((await hostCommands.run(['nice'], undefined, MINUTE, { signal, isUrgent })).stdout)
  t.equal(await niceness(false), Math.max(5, getPriority()))
  t.equal(await niceness(true), getPriority())
})

await withEachRestic(t, t => {
  t.test('creates a repository once, and detects that it is gone or replaced', async t => {
    const f = new Fixture(t)
    const restic = f.restic()
    const memory = { knownRepositories: await restic.open(), newRepository: false }
    const stranger = f.restic({ environment: { RESTIC_PASSWORD: 'other' } })
    await t.rejects(stranger.open(), { message: /^wrong password for / })
    execFileSync('chmod', ['0', f.repository])
    await t.rejects(f.restic({ commands: unprivileged }).open(), {
      message: /^access to .* was denied: /,
    })
    rmSync(f.repository, { recursive: true })
    await t.rejects(restic.open(memory), { message: /is missing; check that .* is mounted/ })
    await t.rejects(restic.list(), { code: 'NotFound', message: /no backup repository at/ })
    t.notOk(existsSync(f.repository))
    const knownRepositories = await restic.open({ ...memory, newRepository: true })
    t.equal(knownRepositories.length, 1)
    rmSync(f.repository, { recursive: true })
    cheapRepository(f.repository)
    await t.rejects(restic.open({ ...memory, knownRepositories }), { message: /is not the repo/ })
  })

  t.test('removes stale locks, and restores in spite of them', async t => {
    const f = new Fixture(t)
    await f.backup()
    const gone = Number(execFileSync('sh', ['-c', 'echo $$']))
    const cases = [
      { hostname: hostname(), ageMs: 0, waits: false },
      { hostname: `${LOCK_OWNER}${hostname()}`, ageMs: 0, waits: false },
      { hostname: `${LOCK_OWNER}lost-node`, ageMs: 2 * MINUTE, waits: false },
      { hostname: 'laptop', ageMs: 2 * MINUTE, waits: true },
    ]
    for (const { hostname, ageMs, waits } of cases) {
      f.addLock({ time: new Date(Date.now() - ageMs), exclusive: true, hostname, pid: gone })
      if (hostname === 'laptop') t.equal(await f.restoredText('file'), 'first')
      const clock = fastForwardClock()
      await f.restic({ clock }).read(f.data, { tags: [] })
      t.equal(clock.waitedMs() > 0, waits, hostname)
      t.same(locks(f), [])
    }
  })

  t.test('does not remove the lock of a running restic process', async t => {
    const f = new Fixture(t)
    const restic = f.restic({ clock: fastForwardClock() })
    const reading = await restic.read(f.data, { tags: [] })
    const env = { ...process.env, RESTIC_PASSWORD: DEFAULT_PASSWORD }
    const user = spawn('restic', ['-r', f.repository, '--no-cache', 'backup', '--stdin'], { env })
    t.teardown(() => user.kill('SIGKILL'))
    await untilLocked(f)
    const message = new RegExp(`is locked by restic \\(PID ${user.pid} on `)
    await t.rejects(restic.accept(reading, { keep: 0, snapshot: '' }), { message })
    t.equal(locks(f).length, 1)
  })

  t.test('cancelling stops restic, which releases its lock', async t => {
    const f = new Fixture(t)
    truncateSync(f.write('huge', ''), 2 ** 40)
    const abort = new AbortController()
    const cancelled = t.rejects(f.backup(f.restic({ signal: abort.signal })), { code: 'Cancelled' })
    await untilLocked(f)
    const lock = plainRestic(f.repository, ['cat', 'lock', locks(f)[0] ?? '', '--no-lock'])
    const { pid, hostname: owner } = JSON.parse(lock) as { pid: number; hostname: string }
    t.equal(owner, `${LOCK_OWNER}${hostname()}`)
    // restic 0.14 installs its lock cleanup handler 200 ms after writing the lock.
    await delay(1_000)
    abort.abort()
    await cancelled
    t.notOk(existsSync(`/proc/${pid}`))
    t.same(locks(f), [])
  })

  t.test('restores from a read-only repository', async t => {
    const f = new Fixture(t)
    await f.backup()
    execFileSync('chmod', ['-R', 'a-w', f.repository])
    const restored = await f.restored('', f.restic({ commands: unprivileged }))
    t.equal(readFileSync(join(restored, 'file'), 'utf8'), 'first')
  })

  t.test('reports the cause when S3 denies access or is unreachable', async t => {
    const methods = new Set<string | undefined>()
    let failure: readonly [number, string, string] = [403, 'AccessDenied', 'Access Denied.']
    const server = createServer(({ method }, response) => {
      methods.add(method)
      const [status, code, text] = failure
      response
        .writeHead(status)
        .end(`<Error><Code>${code}</Code><Message>${text}</Message></Error>`)
    })
    await once(server.listen(0, '127.0.0.1'), 'listening')
    const repository = `s3:http://127.0.0.1:${(server.address() as AddressInfo).port}/backups/db`
    const environment = { AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: 'key' }
    const restic = new Fixture(t).restic({ repository, environment })
    await t.rejects(restic.open(), { message: /^access to s3:\S+ was denied: .*Access Denied/ })
    t.notOk(methods.has('PUT'), 'nothing is created')
    failure = [404, 'NoSuchBucket', 'The specified bucket does not exist']
    await t.rejects(restic.list(), { code: 'NotFound' })
    await once(server.close(), 'close')
    await t.rejects(restic.open(), { message: /^cannot reach s3:\S+ .*connection refused/ })
  })
})
