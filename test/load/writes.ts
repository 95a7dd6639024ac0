// A client that sends writes to the managers round-robin, and retries each write until it is
// acknowledged.
import * as grpc from '@grpc/grpc-js'
import { setTimeout as sleep } from 'node:timers/promises'
import { unary } from '../../proto/call.ts'
import { clientFor } from '../../proto/grpc.ts'
import { v1 } from '../../proto/index.ts'
import { StatusError } from '../../runtime/errors.ts'
import type { Host } from '../lab/host.ts'
import type { Cluster } from '../support/cluster.ts'

const DATA = new Uint8Array([120])
const TIMEOUT_MS = 4_000
const PAUSE_MS = 100

export class Writes {
  readonly #cluster: Cluster
  readonly #managers: readonly Host[]
  readonly #acknowledged: string[] = []
  readonly #done: Promise<void>
  #over = false
  #longestMs = 0

  constructor(cluster: Cluster, managers: readonly Host[]) {
    this.#cluster = cluster
    this.#managers = managers
    this.#done = this.#run()
  }

  /**
   * Stops writing.
   * @returns the number of acknowledged writes, the lost writes, and the longest write latency
   */
  async stop(): Promise<{
    readonly acknowledged: number
    readonly lost: readonly string[]
    readonly longestMs: number
  }> {
    this.#over = true
    await this.#done
    const names = await this.#cluster.rows(this.#cluster.firstHost(), 'config', 'ls')
    const kept = new Set(names.map(row => row['Name']))
    const lost = this.#acknowledged.filter(name => !kept.has(name))
    return { acknowledged: this.#acknowledged.length, lost, longestMs: this.#longestMs }
  }

  async #run(): Promise<void> {
    for (let at = 0; !this.#over; at++) {
      const beganMs = performance.now()
      const name = `write-${at}`
      for (let tries = at; !(await this.#write(name, tries)); tries++) await sleep(PAUSE_MS)
      this.#acknowledged.push(name)
      this.#longestMs = Math.max(this.#longestMs, Math.round(performance.now() - beganMs))
      await sleep(PAUSE_MS)
    }
  }

  /** @returns whether a manager acknowledged the write */
  async #write(name: string, tries: number): Promise<boolean> {
    const host = this.#managers[tries % this.#managers.length]
    if (!host) return false
    const { credentials } = grpc
    try {
      const control = clientFor(
        v1.Control,
        v1,
        this.#cluster.socket(host),
        credentials.createInsecure(),
      )
      try {
        const spec = { annotations: { name }, data: DATA }
        await unary(control, control.createConfig, { spec }, { timeoutMs: TIMEOUT_MS })
      } finally {
        control.close()
      }
      return true
    } catch (error) {
      // AlreadyExists means that an earlier attempt succeeded but its response was lost.
      return error instanceof StatusError && error.code === 'AlreadyExists'
    }
  }
}
