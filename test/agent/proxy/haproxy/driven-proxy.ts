// Runs HaproxyProxy with a real, detached HAProxy on a loopback address of its own.
import { randomInt } from 'node:crypto'
import { chmodSync, mkdtempSync, rmSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import type { Duplex } from 'node:stream'
import { text } from 'node:stream/consumers'
import type { Test } from 'tap'
import { LogArchive } from '../../../../agent/logs/archive.ts'
import { CHECK_INTERVAL_MS, HaproxyProxy } from '../../../../agent/proxy/haproxy/proxy.ts'
import { workersFile } from '../../../../agent/proxy/haproxy/recorder.ts'
import { DELETE_AFTER_MS } from '../../../../agent/proxy/haproxy/retired.ts'
import { systemHaproxySockets } from '../../../../agent/proxy/haproxy/socket/sockets.ts'
import {
  type HaproxyProcess,
  MASTER_SOCKET,
  RUNTIME_SOCKET,
} from '../../../../agent/proxy/haproxy/types.ts'
import { RequestLog } from '../../../../agent/proxy/request-log.ts'
import { hostCommands } from '../../../../agent/tools/commands.ts'
import { HostHaproxy, proxyDir } from '../../../../daemon/proxy/process.ts'
import { make } from '../../../../proto/codec.ts'
import { type ProxyAnswer, v1 } from '../../../../proto/index.ts'
import { type Clock, sleep, systemClock } from '../../../../runtime/clock.ts'
import { systemFs } from '../../../../runtime/fs.ts'
import { systemLargeFiles } from '../../../../runtime/large-files.ts'
import { MemoryLog } from '../../../../runtime/log.ts'
import { systemPrivateFiles } from '../../../../runtime/private-files.ts'
import { systemRandom } from '../../../../runtime/random.ts'
import { type HaproxyVersion, haproxyBinary } from '../../../lab/haproxy.ts'
import { type ProxyStateParts, proxyState } from '../states.ts'

/** Below the range of ephemeral ports. */
export const PORTS = { httpPort: 18_480, httpsPort: 18_443 }
const WAIT_MS = 60_000

/** The system clock, except that a test can skip time to fire timers early. */
export class SkippingClock implements Clock {
  readonly #timers = new Set<{ readonly delayMs: number; readonly fire: () => void }>()
  #skippedMs = 0

  now = (): number => systemClock.now()
  monotonic = (): number => systemClock.monotonic() + this.#skippedMs

  after(delayMs: number, fn: () => void): () => void {
    const cancel = (): void => {
      this.#timers.delete(timer)
      cancelReal()
    }
    const fire = (): void => {
      cancel()
      fn()
    }
    const timer = { delayMs, fire }
    const cancelReal = systemClock.after(delayMs, fire)
    this.#timers.add(timer)
    return cancel
  }

  /** @param longestMs timers with a longer delay, such as timeouts, do not fire early */
  skip(ms: number, longestMs = CHECK_INTERVAL_MS): void {
    this.#skippedMs += ms
    for (const timer of [...this.#timers].filter(timer => timer.delayMs <= longestMs + 1))
      timer.fire()
  }
}

export class DrivenProxy {
  readonly address = `127.${randomInt(64, 250)}.${randomInt(250)}.${randomInt(2, 250)}`
  readonly clock = new SkippingClock()
  readonly log = new MemoryLog()
  readonly dir: string
  readonly process: HaproxyProcess
  /** The paths of HAProxy's files that were written, in order. */
  readonly written: string[] = []
  binaryStamp = 'original'
  inspections = 0
  proxy: HaproxyProxy
  archive!: LogArchive
  readonly #sockets = new Set<Duplex>()
  readonly #archives: LogArchive[] = []
  #revision = 0

  constructor(t: Test, program: string) {
    const root = mkdtempSync('/dev/shm/skein-')
    // Like /run/skein. After a reload, the unprivileged worker connects to a socket below it.
    chmodSync(root, 0o755)
    this.dir = proxyDir(root)
    const deps = { commands: hostCommands, clock: this.clock, files: systemPrivateFiles }
    const host = new HostHaproxy({ ...deps, dir: this.dir, program })
    this.process = {
      check: path => host.check(path),
      start: () => host.start(),
      keepPasswordChecker: hashes => host.keepPasswordChecker(hashes),
      stop: () => host.stop(),
      inspect: async () => {
        this.inspections++
        const found = await host.inspect()
        if (found.kind === 'unusable') return found
        const { binaryStamp, address: bindAddress } = this
        return { ...found, binaryStamp, host: { ...found.host, bindAddress } }
      },
    }
    this.proxy = this.startAgent()
    t.teardown(async () => {
      await this.proxy.stop()
      for (const archive of this.#archives) await archive.stop()
      await host.stop()
      rmSync(root, { recursive: true })
    })
  }

  static async create(t: Test, version: HaproxyVersion): Promise<DrivenProxy> {
    return new DrivenProxy(t, await haproxyBinary(version, line => t.comment(line)))
  }

  /** Creates a HaproxyProxy that shares nothing with the previous one. */
  startAgent(): HaproxyProxy {
    const write: typeof systemFs.write = (path, data, mode) => {
      if (path !== workersFile(this.dir)) this.written.push(path)
      return systemFs.write(path, data, mode)
    }
    const context = { clock: this.clock, random: systemRandom, log: this.log }
    this.archive = new LogArchive({
      ...context,
      fs: systemFs,
      largeFiles: systemLargeFiles,
      directory: join(this.dir, '../logs'),
      retentionMs: 3_600_000,
      maxBytes: 2 ** 26,
      isUnderPressure: () => false,
    })
    this.#archives.push(this.archive)
    const connect = (path: string, readAheadBytes?: number): Duplex => {
      const socket = systemHaproxySockets.connect(path, readAheadBytes)
      this.#sockets.add(socket.on('close', () => this.#sockets.delete(socket)))
      return socket
    }
    this.proxy = new HaproxyProxy({
      ...context,
      requests: new RequestLog(this.archive, this.clock),
      process: this.process,
      fs: { ...systemFs, write },
      sockets: { ...systemHaproxySockets, connect },
      changed: () => undefined,
    })
    return this.proxy
  }

  /** Makes the open connections return no data until the returned function is called. */
  stallReaders(): () => void {
    const stalled = [...this.#sockets].map(socket => ({ socket, read: socket.read.bind(socket) }))
    for (const { socket } of stalled) socket.read = () => null
    return () => {
      for (const { socket, read } of stalled) Object.assign(socket, { read }).emit('readable')
    }
  }

  /** Sends a state, and returns its revision. */
  update(parts: ProxyStateParts): number {
    const revision = ++this.#revision
    this.proxy.update(proxyState({ ...parts, revision, frame: { ...PORTS, ...parts.frame } }))
    return revision
  }

  /** Sends a state, and waits until it is acknowledged. */
  async apply(parts: ProxyStateParts): Promise<void> {
    const revision = this.update(parts)
    await this.until(`revision ${revision}`, () => this.proxy.appliedRevision() === revision)
  }

  /** Waits for a condition. @param step runs between the checks */
  async until(what: string, holds: () => unknown, step?: () => void): Promise<void> {
    const deadlineMs = Date.now() + WAIT_MS
    while (!(await holds())) {
      if (Date.now() > deadlineMs) {
        const details = JSON.stringify([this.proxy.condition(), this.log.lines.slice(-5)])
        throw new Error(`timed out waiting for ${what}: ${details}`)
      }
      step?.()
      await sleep(systemClock, step ? 20 : 2)
    }
  }

  /** Like until(), but runs the periodic checks without waiting for their interval. */
  afterChecks(what: string, holds: () => unknown): Promise<void> {
    return this.until(what, holds, () => this.clock.skip(0))
  }

  /** Waits until HAProxy has deleted all but `count` servers, from both backends of each pair. */
  untilServers(count: number): Promise<void> {
    this.clock.skip(DELETE_AFTER_MS)
    return this.afterChecks(`${count} servers`, async () => {
      const servers = (await this.command('show servers state')).match(/ 127\.0\.0\.1 /g) ?? []
      return servers.length === 2 * count
    })
  }

  ask(ownerIds: readonly string[] = []): Promise<ProxyAnswer> {
    return this.proxy.answer(make(v1.ProxyQuestion, { counters: true, ownerIds }))
  }

  command(line: string, socket = RUNTIME_SOCKET): Promise<string> {
    return text(connect(join(this.dir, socket)).end(`${line}\n`))
  }

  async workerPid(): Promise<number> {
    return Number(/^Pid: (\d+)/m.exec(await this.command('show info'))?.[1])
  }

  async masterPid(): Promise<number> {
    return Number(/^(\d+) +master/m.exec(await this.command('show proc', MASTER_SOCKET))?.[1])
  }

  /** Kills HAProxy, and leaves its files. */
  async crash(): Promise<void> {
    const pids = [await this.masterPid(), await this.workerPid()]
    for (const pid of pids) process.kill(pid, 'SIGKILL')
    const isGone = (socket: string): Promise<boolean> =>
      this.command('', socket).then(
        () => false,
        (error: NodeJS.ErrnoException) => error.code === 'ECONNREFUSED',
      )
    await this.until(
      'the exit',
      async () => (await isGone(MASTER_SOCKET)) && isGone(RUNTIME_SOCKET),
    )
  }

  warnings(): readonly string[] {
    return this.log.lines
      .filter(line => line.level === 'warn')
      .map(line => `${line.message} ${JSON.stringify(line.fields)}`)
  }
}
