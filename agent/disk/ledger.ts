// Records which of the engine's images Skein brought to this node. No other image is ever removed.
import pLimit from 'p-limit'
import { decodeUtf8 } from '../../runtime/decode.ts'
import { messageOf } from '../../runtime/errors.ts'
import type { Fs } from '../../runtime/fs.ts'
import { asObject, tryParseJson } from '../../runtime/json.ts'
import type { Log } from '../../runtime/log.ts'

export interface LedgerEntry {
  /** The tags that the image received through Skein. Any other tag was added by a user. */
  readonly tags: readonly string[]
  readonly usedAtMs: number
  /** The image is not removed before this time, because a client is probably about to use it. */
  readonly heldUntilMs: number
  /** See ImageRemoval in dispatcher.proto. */
  readonly pulled: boolean
  readonly deployed: boolean
}

export interface ImageLedgerDeps {
  readonly fs: Fs
  readonly log: Log
  readonly path: string
}

export class ImageLedger {
  /** By image ID. Change it only inside update(). */
  readonly entries = new Map<string, LedgerEntry>()
  /** True if a build has run on this node through Skein. */
  hasBuilt = false
  readonly #deps: ImageLedgerDeps
  readonly #serially = pLimit(1)
  /** The file's content, or undefined until the file has been read. */
  #saved: string | undefined

  constructor(deps: ImageLedgerDeps) {
    this.#deps = deps
  }

  /**
   * Runs `change` after all earlier changes, and saves the result. If the disk is full, the ledger
   * remains usable in memory and the next update saves it.
   */
  update<T>(change: () => T | Promise<T>): Promise<T> {
    return this.#serially(async () => {
      if (this.#saved === undefined) await this.#load()
      const result = await change()
      await this.#save()
      return result
    })
  }

  amend(id: string, fields: Partial<LedgerEntry>): void {
    const entry = this.entries.get(id)
    if (entry) this.entries.set(id, { ...entry, ...fields })
  }

  #text(): string {
    return JSON.stringify({ hasBuilt: this.hasBuilt, images: Object.fromEntries(this.entries) })
  }

  async #load(): Promise<void> {
    const { fs, log, path } = this.#deps
    const parsed = await fs.read(path).then(
      bytes => (bytes ? tryParseJson(decodeUtf8(bytes)) : {}),
      () => undefined,
    )
    if (parsed === undefined)
      log.warn('cannot read the image ledger; images that it listed will not be removed', { path })
    const { hasBuilt, images } = asObject(parsed)
    this.hasBuilt = hasBuilt === true
    for (const [id, value] of Object.entries(asObject(images))) {
      const { tags, usedAtMs, heldUntilMs, pulled, deployed } = asObject(value)
      this.entries.set(id, {
        tags: Array.isArray(tags) ? tags.map(String) : [],
        usedAtMs: Number(usedAtMs) || 0,
        heldUntilMs: Number(heldUntilMs) || 0,
        pulled: pulled === true,
        deployed: deployed === true,
      })
    }
    this.#saved = this.#text()
  }

  async #save(): Promise<void> {
    const { fs, log, path } = this.#deps
    const text = this.#text()
    if (text === this.#saved) return
    try {
      await fs.write(path, text)
      this.#saved = text
    } catch (error) {
      log.warn('failed to save the image ledger; will retry', { error: messageOf(error) })
    }
  }
}
