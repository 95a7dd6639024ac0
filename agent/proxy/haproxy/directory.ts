// Maintains HAProxy's files, from which it can restart without the agent. They are readable only by
// the daemon's user, which is also the user of HAProxy's master process.
import { basename, join } from 'node:path'
import pLimit from 'p-limit'
import { decodeUtf8 } from '../../../runtime/decode.ts'
import type { Fs } from '../../../runtime/fs.ts'
import {
  formatLayout,
  type HaproxyLaunch,
  type HaproxyLayout,
  LAYOUT_FILE,
  parseLayout,
} from './layout.ts'
import { filesOf } from './plan/files.ts'
import { CERTIFICATE_LIST_FILE, CONFIG_FILE, type HaproxyPlan } from './types.ts'

const CONCURRENT_FILES = 8

export class HaproxyDirectory {
  readonly path: string
  readonly #fs: Fs
  /** The content of the files as last read or written, by name. */
  readonly #files = new Map<string, string>()
  #saved: HaproxyPlan | undefined

  constructor(fs: Fs, path: string) {
    this.#fs = fs
    this.path = path
  }

  content(file: string): string | undefined {
    return this.#files.get(file)
  }

  /** Whether the files are known to match `plan`. */
  holds(plan: HaproxyPlan): boolean {
    return plan === this.#saved
  }

  /**
   * Reads the files again, so that the next write repairs those that have changed. There may be
   * thousands of certificates, so those that are known and still exist are not read.
   */
  async scan(): Promise<HaproxyLayout | undefined> {
    this.#saved = undefined
    await this.#read([LAYOUT_FILE, CONFIG_FILE, CERTIFICATE_LIST_FILE])
    const layout = parseLayout(this.content(LAYOUT_FILE) ?? '')
    const certificates = this.content(CERTIFICATE_LIST_FILE)?.match(/^[^\s#]+/gm) ?? []
    const present = new Set(await this.#fs.list(this.path))
    for (const file of this.#files.keys()) if (!present.has(file)) this.#files.delete(file)
    await this.#read([
      ...(layout?.plan.maps.keys() ?? []),
      ...(layout?.plan.staticFiles.keys() ?? []),
      ...certificates.map(path => basename(path)).filter(file => !this.#files.has(file)),
    ])
    return layout
  }

  /**
   * Writes the files that have changed. HAProxy may restart at any point, so a file exists before
   * another refers to it, and the maps are written in the order of the plan.
   * @param launch omitted while it is uncertain whether HAProxy will load the plan
   */
  async write(plan: HaproxyPlan, launch?: HaproxyLaunch): Promise<void> {
    this.#saved = undefined
    const files = filesOf(plan)
    const changed = new Map([...files].filter(([file, text]) => this.content(file) !== text))
    const ordered = [CERTIFICATE_LIST_FILE, CONFIG_FILE, ...plan.maps.keys()]
    const isReferenced = (file: string): boolean =>
      plan.maps.has(file) ? !this.#files.has(file) : !ordered.includes(file)
    await pLimit(CONCURRENT_FILES).map(
      [...changed].filter(([file]) => isReferenced(file)),
      ([file, text]) => this.#write(file, text),
    )
    for (const file of ordered) await this.#write(file, changed.get(file))
    for (const file of this.#files.keys()) {
      if (files.has(file) || file === LAYOUT_FILE) continue
      await this.#fs.remove(join(this.path, file))
      this.#files.delete(file)
    }
    if (!launch) return
    await this.#write(LAYOUT_FILE, formatLayout({ ...launch, plan }))
    this.#saved = plan
  }

  async #write(file: string, text: string | undefined): Promise<void> {
    if (text === undefined || this.content(file) === text) return
    await this.#fs.write(join(this.path, file), text, 0o600)
    this.#files.set(file, text)
  }

  async #read(files: readonly string[]): Promise<void> {
    await pLimit(CONCURRENT_FILES).map(new Set(files), async file => {
      const data = await this.#fs.read(join(this.path, file))
      if (data) this.#files.set(file, decodeUtf8(data))
      else this.#files.delete(file)
    })
  }
}
