// Notices when a container first stores data in an anonymous volume. Many stateless images declare
// a volume, and treating it as data would cost them start-first updates and fast failover.
// @see docs/design/volumes.md#anonymous-volumes
import type { Task } from '../../../proto/index.ts'
import type { PinnedFile } from '../../../runtime/pinned-file.ts'
import { runsDatabase } from '../../../services/data/databases.ts'
import { normalPath } from '../../../services/data/host-path.ts'
import { isPreferredTarget, isScratchTarget } from '../../../services/data/kept-volumes.ts'
import { isJobTask, isStandalone, isTerminal, observedState } from '../../../services/task/task.ts'
import type { Observation } from '../types.ts'
import type { ContainerInspectData } from './adapter.ts'
import { borrowsVolumes } from './anonymous-volumes.ts'
import type { TaskDeps } from './controller-deps.ts'

/** The interval while inotify watches the volumes. It misses writes through a memory mapping. */
const WATCHED_POLL_MS = 60_000
/** Each directory takes one inotify watch, and a host may allow only 8,192. */
const WATCHES_MAX = 256
const POLL_MS = 1_000
/** A volume that the image has filled with many files is searched less often. */
const POLL_MS_PER_ENTRY = 10

type VolumeWriteDeps = Pick<TaskDeps, 'changed' | 'clock' | 'hostPaths' | 'pinDirectory'>

export class VolumeWriteWatch {
  readonly #deps: VolumeWriteDeps
  readonly #spec: Task['spec']
  readonly #isWatched: boolean
  /** A job's volumes are searched once, when its container has exited. */
  readonly #awaitsExit: boolean
  readonly #keepsOutput: boolean
  /** The result of searching the job's own volumes. */
  #own: { readonly output: Record<string, string>; readonly others: string[] } | undefined
  /** A kept volume may be older than its container, so every file in it counts as data. */
  #isKept: boolean
  #hasData: boolean
  /** Whether the last search found nothing, and came after the container had stopped. */
  #wasLeftEmpty = false
  #inspect: ContainerInspectData | undefined
  #dueMs = -Infinity
  #entries = 0
  /** Defined while inotify covers every directory, and has reported nothing since the search. */
  #watches: AbortController[] | undefined

  constructor(task: Task, deps: VolumeWriteDeps) {
    this.#deps = deps
    this.#spec = task.spec
    this.#isKept = Boolean(task.storage?.keepsVolumes) || isStandalone(task)
    this.#awaitsExit = borrowsVolumes(task) && !this.#isKept
    this.#keepsOutput = task.keepsOutput
    // A task that ended under an earlier agent may have older data than its successor.
    this.#isWatched =
      (this.#isKept || this.#awaitsExit || !isJobTask(task)) && !isTerminal(observedState(task))
    // Redis, for example, may write its first file only when it stops.
    this.#hasData = !this.#awaitsExit && runsDatabase(task)
  }

  inspected(inspect: ContainerInspectData): void {
    if (inspect.State.Running !== this.#inspect?.State.Running) this.#dueMs = -Infinity
    this.#inspect = inspect
  }

  keep(): void {
    this.#isKept = true
    this.#dueMs = -Infinity
    this.#unwatch()
  }

  /** Returns the job's own volumes that are known to hold nothing that must be kept. */
  disposableVolumes({ status }: Task): readonly string[] {
    const reported = Object.values(status?.anonymousVolumes?.output?.names ?? {})
    return this.#own?.others.filter(name => !reported.includes(name)) ?? []
  }

  async annotate(seen: Observation): Promise<Observation> {
    if (this.#keepsOutput && this.#inspect && seen.ownVolumes && seen.phase === 'exited')
      this.#own ??= await this.#searchOwn(this.#inspect, seen.ownVolumes)
    const output = this.#own?.output
    return this.#withWrites(output && Object.keys(output).length > 0 ? { ...seen, output } : seen)
  }

  async #searchOwn(inspect: ContainerInspectData, volumes: Readonly<Record<string, string>>) {
    const output: Record<string, string> = {}
    for (const [target, name] of Object.entries(volumes)) {
      if (isScratchTarget(target) || isPreferredTarget(this.#spec, target)) continue
      if (await this.#search(inspect, [target], false)) output[target] = name
    }
    const others = Object.entries(volumes).flatMap(([at, name]) => (at in output ? [] : name))
    return { output, others }
  }

  async #withWrites(seen: Observation): Promise<Observation> {
    const { anonymousVolumes, phase } = seen
    if (phase !== 'running') this.#unwatch()
    if (phase === 'exited' && this.#isKept && !this.#wasLeftEmpty) this.#dueMs = -Infinity
    if (phase === 'absent' && this.#wasLeftEmpty) return { ...seen, areVolumesEmpty: true }
    if (!this.#isWatched || !this.#inspect || !anonymousVolumes || phase === 'created') return seen
    if (this.#awaitsExit && phase !== 'exited') return seen
    const { clock } = this.#deps
    if (!this.#hasData && clock.monotonic() >= this.#nextSearchMs()) {
      this.#unwatch()
      if (phase === 'running') this.#watches = []
      const targets = Object.keys(anonymousVolumes).filter(
        target => !this.#isKept || !isPreferredTarget(this.#spec, target),
      )
      this.#hasData = await this.#search(this.#inspect, targets, this.#isKept)
      this.#dueMs = clock.monotonic() + Math.max(POLL_MS, this.#entries * POLL_MS_PER_ENTRY)
      if (this.#hasData) this.#unwatch()
    }
    this.#wasLeftEmpty = this.#isKept && !this.#hasData && phase === 'exited'
    if (this.#hasData) return { ...seen, hasVolumeData: true }
    const empty = this.#isKept ? { ...seen, areVolumesEmpty: true } : seen
    if (phase !== 'running') return empty
    const dueInMs = Math.max(1, Math.ceil(this.#nextSearchMs() - clock.monotonic()))
    const recheckInMs = Math.min(seen.recheckInMs ?? Infinity, dueInMs)
    if (this.#isKept) return { ...empty, recheckInMs }
    const container = seen.container && { ...seen.container, hasUnwrittenVolumes: true }
    return { ...seen, container, recheckInMs }
  }

  #nextSearchMs(): number {
    return this.#dueMs + (this.#watches ? WATCHED_POLL_MS : 0)
  }

  #watch(directory: PinnedFile): void {
    if (!this.#watches) return
    const watch = new AbortController()
    const onChange = (): void => {
      this.#unwatch()
      this.#deps.changed()
    }
    if (this.#watches.push(watch) > WATCHES_MAX || !directory.watch(watch.signal, onChange))
      this.#unwatch()
  }

  #unwatch(): void {
    for (const watch of this.#watches ?? []) watch.abort()
    this.#watches = undefined
  }

  /** @param countsOldFiles whether files that are older than the container are data too */
  async #search(
    { Mounts, Created, State }: ContainerInspectData,
    targets: readonly string[],
    countsOldFiles: boolean,
  ): Promise<boolean> {
    const sources = new Map(Mounts.map(each => [normalPath(each.Destination), each.Source]))
    const [createdUs, startedUs] = [Date.parse(Created) * 1e3, Date.parse(State.StartedAt) * 1e3]
    const isWritten = async (file: PinnedFile, path: string): Promise<boolean> => {
      const { kind, modifiedUs, changedUs } = file.facts
      this.#entries += 1
      // The engine copies the image's files before the start, with their modification times.
      if (kind !== 'directory')
        return (
          kind === 'file' && (countsOldFiles || modifiedUs > createdUs || changedUs > startedUs)
        )
      this.#watch(file)
      for await (const name of file.names()) {
        const inner = `${path}/${name}`
        // The engine also creates mount points.
        if (sources.has(inner)) continue
        if (await file.withChild(name, child => isWritten(child, inner))) return true
      }
      return false
    }
    this.#entries = 0
    try {
      for (const target of targets) {
        const source = sources.get(target)
        if (!source) return true
        await using root = await this.#deps.pinDirectory(await this.#deps.hostPaths.locate(source))
        if (await isWritten(root, target)) return true
      }
      return false
    } catch {
      // A volume that cannot be read may have data.
      return true
    }
  }
}
