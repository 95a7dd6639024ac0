// A manager's own copy of each link's latest attempts and their output. @see docs/design/git.md
import type { Sealer } from 'raft-ts/storage'
import { codec } from '../../../proto/codec.ts'
import {
  type GitAttempt,
  type GitLink,
  type GitRecord,
  type GitRecordStamp,
  v1,
} from '../../../proto/index.ts'
import { messageOf } from '../../../runtime/errors.ts'
import type { Fs } from '../../../runtime/fs.ts'
import { Loop, type LoopContext } from '../../../runtime/loop.ts'
import type { ReadTx } from '../../state/store/types.ts'
import type { OutputTail } from '../output.ts'
import {
  ATTEMPTS_MAX,
  type AttemptEntry,
  addsTo,
  asEarlier,
  entryKey,
  entryOfLink,
  entryOfRecord,
  mergeEntries,
} from './record.ts'

const RECORD = codec(v1.GitRecord)
const SAVE_MS = 1_000
/** A response ends with the record that reaches this size. */
const RESPONSE_BYTES = 2 ** 20

export interface AttemptHistoryDeps extends LoopContext {
  readonly fs: Fs
  readonly dir: string
  /** A build may print secrets, so the files are encrypted like the Raft log. */
  readonly sealer: Sealer
}

export class AttemptHistory {
  /** The IDs of the data keys that the files needed when they were opened. */
  readonly keysInUse = new Set<string>()
  readonly #deps: AttemptHistoryDeps
  readonly #entries = new Map<string, AttemptEntry>()
  /** The files to write or, if they have no entry, to remove. */
  readonly #unsaved = new Set<string>()
  readonly #loop: Loop

  private constructor(deps: AttemptHistoryDeps) {
    this.#deps = deps
    const pass = (): Promise<void> => this.#save()
    this.#loop = new Loop({ ...deps, name: 'git-history', debounceMs: SAVE_MS, pass })
  }

  /** Discards damaged files, which are then copied from another manager. */
  static async open(deps: AttemptHistoryDeps): Promise<AttemptHistory> {
    const history = new AttemptHistory(deps)
    const keys = await deps.fs.list(deps.dir).catch(history.#warn)
    for (const key of keys ?? []) {
      const entry = await history.#load(key).catch(history.#warn)
      if (entry && entryKey(entry.stamp) === key)
        history.#entries.set(key, { ...entry, lines: undefined })
      else history.#unsaved.add(key)
    }
    return history
  }

  async close(): Promise<void> {
    await this.#loop.stop()
    await this.#save().catch(this.#warn)
  }

  /** Records the link's latest attempt, on the leader with its command's output. */
  record(link: GitLink, output?: OutputTail): void {
    const entry = entryOfLink(link)
    if (!entry) return
    const { lines = [], count: lineCount = 0 } = output ?? {}
    this.#put({ ...entry, stamp: { ...entry.stamp, lineCount }, lines })
  }

  /** Removes the attempts of removed links, and all but the latest of the others. */
  prune(tx: ReadTx): void {
    for (const [key, { stamp }] of this.#entries) {
      if (isRetained(tx, stamp)) continue
      this.#entries.delete(key)
      this.#unsaved.add(key)
    }
    if (this.#unsaved.size > 0) this.#loop.trigger()
  }

  /** Returns the attempts before the link's latest, newest first. */
  earlier({ id: linkId, attempt }: GitLink): readonly GitAttempt[] {
    const latest = attempt?.number ?? 0
    return Array.from({ length: ATTEMPTS_MAX - 1 }, (_, age) => latest - 1 - age)
      .flatMap(number => this.#entries.get(entryKey({ linkId, number })) ?? [])
      .map(entry => asEarlier(entry.attempt))
  }

  /** Puts the command's output before the lines that are stored with the attempt. */
  async withOutput(linkId: string, attempt: GitAttempt): Promise<GitAttempt> {
    const entry = this.#entries.get(entryKey({ linkId, number: attempt.number }))
    if (entry?.stamp.startedAtMs !== attempt.startedAtMs) return attempt
    const { lines } = await this.#complete(entry)
    const droppedLines = Math.max(0, entry.stamp.lineCount - lines.length) + attempt.droppedLines
    return { ...attempt, output: [...lines, ...attempt.output], droppedLines }
  }

  stamps(): readonly GitRecordStamp[] {
    return [...this.#entries.values()].map(({ stamp }) => stamp)
  }

  /** Returns some of the records that a manager with these stamps lacks. */
  async missingFrom(stamps: readonly GitRecordStamp[]): Promise<readonly GitRecord[]> {
    const known = new Map(stamps.map(stamp => [entryKey(stamp), stamp]))
    const records: GitRecord[] = []
    let bytes = 0
    for (const [key, entry] of this.#entries) {
      if (!addsTo(known.get(key), entry.stamp)) continue
      const record = await this.#complete(entry)
      records.push(record)
      bytes += RECORD.encode(record).length
      if (bytes >= RESPONSE_BYTES) break
    }
    return records
  }

  /** Adds another manager's records. */
  accept(tx: ReadTx, records: readonly GitRecord[]): void {
    for (const entry of records.map(entryOfRecord))
      if (entry && tx.get('link', entry.stamp.linkId) && isRetained(tx, entry.stamp))
        this.#put(entry)
  }

  #put(entry: AttemptEntry): void {
    const key = entryKey(entry.stamp)
    const own = this.#entries.get(key)
    const merged = mergeEntries(own, entry)
    if (merged === own) return
    this.#entries.set(key, merged)
    this.#unsaved.add(key)
    this.#loop.trigger()
  }

  async #save(): Promise<void> {
    const { fs, dir, sealer } = this.#deps
    for (const key of Array.from(this.#unsaved)) {
      const entry = this.#entries.get(key)
      const path = `${dir}/${key}`
      if (entry) await fs.write(path, sealer.seal(RECORD.encode(await this.#complete(entry))))
      else await fs.remove(path)
      if (this.#entries.get(key) !== entry) continue
      this.#unsaved.delete(key)
      if (entry) this.#entries.set(key, { ...entry, lines: undefined })
    }
  }

  async #complete(entry: AttemptEntry): Promise<GitRecord> {
    const source = entry.lines ? entry : await this.#load(entryKey(entry.stamp)).catch(this.#warn)
    return { ...entry, lines: [...(source?.lines ?? [])] }
  }

  async #load(key: string): Promise<AttemptEntry | undefined> {
    const { fs, dir, sealer } = this.#deps
    const sealed = await fs.read(`${dir}/${key}`)
    if (!sealed) return undefined
    const record = RECORD.decode(sealer.open(sealed))
    this.keysInUse.add(sealer.keyOf(sealed))
    return entryOfRecord(record)
  }

  readonly #warn = (error: unknown): undefined => {
    this.#deps.log.warn('cannot access the history of Git deploys', { error: messageOf(error) })
  }
}

/** A store that is still catching up may not have the link yet. */
function isRetained(tx: ReadTx, { linkId, number, version }: GitRecordStamp): boolean {
  const link = tx.get('link', linkId)
  return link ? number > (link.attempt?.number ?? 0) - ATTEMPTS_MAX : tx.version < version
}
