import {
  type SeedAction,
  type SeedBatch,
  type SeedChunk,
  type SeedEntry,
  type SeedReport,
} from '../../../proto/index.ts'
import { Backoff } from '../../../runtime/backoff.ts'
import { sleep } from '../../../runtime/clock.ts'
import { StatusError, hasCode } from '../../../runtime/errors.ts'
import { newId } from '../../../runtime/random.ts'
import { SeedState, pathKey } from '../../../services/project/seed.ts'
import type { Api } from '../../connection.ts'
import type { CommandContext } from '../../context.ts'

/**
 * How long to retry a copy step that is blocked by an election, a backup or another client's copy
 * step.
 */
const RETRY_MS = 120_000
/**
 * How long to wait for a copy step while the node keeps reporting that the step is still running.
 */
const STEP_MS = 3_600_000

export interface RecordedFiles {
  /** The file entries recorded by earlier copies into the volume, indexed by path key. */
  readonly entries: Map<string, SeedEntry>
  readonly isUnfinished: boolean
  readonly state: SeedState
  /** Whether a running container mounts the volume. */
  readonly isMounted: boolean
}

export interface MovedFiles {
  /** The files that a move brought from a directory, indexed by path key. */
  readonly entries: ReadonlyMap<string, SeedEntry>
  /** If false, the entries are only the files that are old enough to have been moved. */
  readonly isExact: boolean
  /** The volume's directories that have a database's files. */
  readonly databases: readonly string[]
}

type StepCall = (step: {
  readonly id: string
  readonly stepId: string
}) => Promise<{ readonly report: SeedReport | null }>

/**
 * Client for the RPCs that copy files into one volume. Every step is idempotent, so even write RPCs
 * are retried.
 */
export class RemoteVolume {
  readonly #context: CommandContext
  readonly #control: Api['control']
  readonly #id: string
  readonly #onWait: (reason: string) => void

  constructor(context: CommandContext, api: Api, id: string, onWait: (reason: string) => void) {
    this.#context = context
    this.#control = api.control
    this.#id = id
    this.#onWait = onWait
  }

  async list(): Promise<RecordedFiles> {
    const entries = new Map<string, SeedEntry>()
    let state: SeedState | undefined
    let isMounted = false
    for (let offset = 0; ;) {
      const page = await this.#step(step => this.#control.readSeed({ ...step, list: { offset } }))
      for (const entry of page.entries) entries.set(pathKey(entry.path), entry)
      state ??= page.state ?? SeedState.UNKNOWN
      isMounted ||= page.mounted === true
      offset += page.entries.length
      if (!page.more) return { entries, isUnfinished: page.unfinished, state, isMounted }
    }
  }

  async listMoved(unchangedUntilMs: number): Promise<MovedFiles> {
    const entries = new Map<string, SeedEntry>()
    for (;;) {
      const list = { offset: entries.size, unchangedUntilMs }
      const page = await this.#step(step => this.#control.readSeed({ ...step, list }))
      for (const entry of page.entries) entries.set(pathKey(entry.path), entry)
      if (!page.more) return { entries, isExact: page.exact === true, databases: page.databases }
    }
  }

  plan(plan: SeedBatch): Promise<SeedReport> {
    return this.#step(step => this.#control.readSeed({ ...step, plan }))
  }

  /** @returns the offset of the next chunk */
  async upload(upload: SeedChunk): Promise<number> {
    return (await this.#step(step => this.#control.writeSeed({ ...step, upload }))).uploadedBytes
  }

  async apply(apply: SeedBatch): Promise<readonly SeedAction[]> {
    return [...(await this.#step(step => this.#control.writeSeed({ ...step, apply }))).actions]
  }

  async #step(call: StepCall): Promise<SeedReport> {
    const { clock, random, interrupt } = this.#context
    const backoff = new Backoff(random, { firstMs: 200, maxMs: 3_000 })
    const step = { id: this.#id, stepId: newId(random) }
    const startMs = clock.monotonic()
    for (let lastProgressMs = startMs; clock.monotonic() - startMs < STEP_MS;) {
      try {
        const { report } = await call(step)
        if (report && !report.running) return report
        lastProgressMs = clock.monotonic()
      } catch (error) {
        const isTransient = hasCode(error, 'Unavailable', 'DeadlineExceeded')
        if (!isTransient || clock.monotonic() - lastProgressMs > RETRY_MS) throw error
        this.#onWait(error.message)
        await sleep(clock, backoff.nextMs(), interrupt)
      }
    }
    throw new StatusError(
      'DeadlineExceeded',
      'timed out after 1 hour waiting for the node to finish a copy step',
    )
  }
}
