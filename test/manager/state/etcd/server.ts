// Runs a real single-process etcd on loopback with a temporary data directory.
import { type ChildProcess, spawn } from 'node:child_process'
import { cpSync, existsSync, mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs'
import { type Socket, connect, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Test } from 'tap'
import { sleep, systemClock } from '../../../../runtime/clock.ts'
import { freePort } from '../../../daemon/node-fixture.ts'
import { programPath } from '../../../lab/install.ts'

const UP_MS = 60_000

/**
 * Returns the reason why tests that need a real etcd cannot run on this machine, or false if they
 * can.
 */
export const etcdSkipReason = (): string | false =>
  programPath('etcd') === undefined && 'etcd is not installed: apt-get install etcd-server'

export class EtcdServer {
  readonly endpoint: string
  readonly #dir: string
  readonly #flags: readonly string[]
  #process: ChildProcess | undefined

  private constructor(dir: string, endpoint: string, flags: readonly string[]) {
    this.#dir = dir
    this.endpoint = endpoint
    this.#flags = flags
  }

  /** @param secureUrls additional https:// client URLs, which require TLS `flags` */
  static async up(
    t: Pick<Test, 'teardown'>,
    flags: readonly string[] = [],
    secureUrls: readonly string[] = [],
  ): Promise<EtcdServer> {
    // Use a memory-backed directory if possible, because these tests do not depend on the disk.
    const dir = mkdtempSync(join(existsSync('/dev/shm') ? '/dev/shm' : tmpdir(), 'skein-etcd-'))
    const endpoint = `http://127.0.0.1:${await freePort()}`
    const peer = `http://127.0.0.1:${await freePort()}`
    const server = new EtcdServer(dir, endpoint, [
      `--data-dir=${join(dir, 'data')}`,
      `--listen-client-urls=${[endpoint, ...secureUrls].join()}`,
      `--advertise-client-urls=${endpoint}`,
      `--listen-peer-urls=${peer}`,
      `--initial-advertise-peer-urls=${peer}`,
      `--initial-cluster=default=${peer}`,
      ...flags,
    ])
    t.teardown(async () => {
      await server.kill()
      rmSync(dir, { recursive: true })
    })
    await server.start()
    return server
  }

  /** Starts etcd, or restarts it with its existing data. Resolves when etcd responds. */
  async start(): Promise<void> {
    const log = openSync(join(this.#dir, 'log'), 'a')
    const process = spawn('etcd', this.#flags, { stdio: ['ignore', log, log] })
    this.#process = process
    const untilMs = systemClock.monotonic() + UP_MS
    while (!(await this.#isUp())) {
      if (process.exitCode !== null || systemClock.monotonic() > untilMs)
        throw new Error(`etcd did not respond:\n${readFileSync(join(this.#dir, 'log'), 'utf8')}`)
      await sleep(systemClock, 30)
    }
  }

  async kill(): Promise<void> {
    const child = this.#process
    if (child === undefined || child.exitCode !== null || child.signalCode !== null) return
    const gone = new Promise(resolve => child.once('exit', resolve))
    child.kill('SIGKILL')
    await gone
  }

  /** Copies the data, and returns a function that restarts etcd with that copy. */
  async backUp(): Promise<() => Promise<void>> {
    const [data, copy] = [join(this.#dir, 'data'), join(this.#dir, 'copy')]
    this.#process?.kill('SIGSTOP')
    cpSync(data, copy, { recursive: true })
    this.#process?.kill('SIGCONT')
    return async () => {
      await this.kill()
      rmSync(data, { recursive: true })
      cpSync(copy, data, { recursive: true })
      await this.start()
    }
  }

  /**
   * Calls etcd's JSON gateway, for example `kv/compaction`.
   * @param token from `auth/authenticate`, required once authentication is enabled
   */
  async call(path: string, request: object, token = ''): Promise<Record<string, unknown>> {
    const answer = await fetch(`${this.endpoint}/v3/${path}`, {
      method: 'POST',
      headers: token === '' ? {} : { authorization: token },
      body: JSON.stringify(request),
    })
    return (await answer.json()) as Record<string, unknown>
  }

  async #isUp(): Promise<boolean> {
    const answer = await fetch(`${this.endpoint}/health`).catch(() => undefined)
    return answer?.ok === true && (await answer.text()).includes('true')
  }
}

/**
 * A proxy that can simulate a partition. During the partition, it closes both existing and new
 * connections.
 */
export class EtcdProxy {
  readonly endpoint: string
  readonly #sockets = new Set<Socket>()
  #isCut = false

  private constructor(port: number) {
    this.endpoint = `http://127.0.0.1:${port}`
  }

  static async to(t: Pick<Test, 'teardown'>, server: EtcdServer): Promise<EtcdProxy> {
    const port = await freePort()
    const way = new EtcdProxy(port)
    const listener = createServer(socket =>
      way.#pass(socket, Number(new URL(server.endpoint).port)),
    )
    await new Promise<void>(resolve => listener.listen(port, '127.0.0.1', resolve))
    t.teardown(() => {
      way.cut()
      listener.close()
    })
    return way
  }

  cut(): void {
    this.#isCut = true
    for (const socket of this.#sockets) socket.destroy()
    this.#sockets.clear()
  }

  heal(): void {
    this.#isCut = false
  }

  #pass(near: Socket, port: number): void {
    if (this.#isCut) return void near.destroy()
    const far = connect(port, '127.0.0.1')
    for (const [from, to] of [
      [near, far],
      [far, near],
    ] as const) {
      this.#sockets.add(from)
      from.on('error', () => undefined).on('close', () => to.destroy())
      from.pipe(to)
    }
  }
}
