// A node stores the hash of the cluster's metrics token, so that it can be scraped after a restart
// while no manager is reachable.
import { join } from 'node:path'
import { equal } from '../../runtime/equal.ts'
import type { Fs } from '../../runtime/fs.ts'

const FILE = 'metrics-token.sha256'
const NO_TOKEN = new Uint8Array()

export class MetricsTokenHash {
  readonly #fs: Fs
  readonly #directory: string
  #current: Uint8Array = NO_TOKEN
  #saved: Uint8Array = NO_TOKEN

  constructor(fs: Fs, directory: string) {
    this.#fs = fs
    this.#directory = directory
  }

  /** Empty if the cluster has no token. */
  get current(): Uint8Array {
    return this.#current
  }

  async load(): Promise<void> {
    this.#saved = (await this.#fs.read(join(this.#directory, FILE))) ?? NO_TOKEN
    this.#current = this.#saved
  }

  /** Takes effect before it is saved, so that a full disk does not delay a revocation. */
  set(hash: Uint8Array): void {
    this.#current = hash
  }

  get isSaved(): boolean {
    return equal(this.#current, this.#saved)
  }

  async save(): Promise<void> {
    const hash = this.#current
    await this.#fs.write(join(this.#directory, FILE), hash)
    this.#saved = hash
  }
}

export function removeMetricsTokenHash(fs: Fs, directory: string): Promise<void> {
  return fs.remove(join(directory, FILE))
}
