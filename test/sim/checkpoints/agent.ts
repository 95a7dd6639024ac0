// One daemon's part in checkpoints. The barriers, the pauses and their records on disk are the real
// code. Only the copying and renaming of files, for which an agent runs tools, is simulated.
import { type AgentFrameStream, reply } from '../../../agent/reply.ts'
import { type Barrier, barrierOn } from '../../../agent/volumes/barrier.ts'
import { checkpointLanes, checkpointVolumes } from '../../../agent/volumes/checkpoint/steps.ts'
import type { EngineVolumes } from '../../../agent/volumes/engine-volumes.ts'
import { LatestWork } from '../../../agent/volumes/latest-work.ts'
import { whileQuiesced } from '../../../agent/volumes/quiesce.ts'
import { resumeAll, type SuspensionDeps } from '../../../agent/volumes/suspension.ts'
import { make } from '../../../proto/codec.ts'
import {
  type CheckpointOrder,
  type CheckpointReport,
  type CheckpointSource,
  type StreamRequest,
  v1,
  type VolumeReport,
} from '../../../proto/index.ts'
import { type Clock, sleep } from '../../../runtime/clock.ts'
import { StatusError } from '../../../runtime/errors.ts'
import type { Fs } from '../../../runtime/fs.ts'
import { type Random, randomBelow } from '../../../runtime/random.ts'
import { SET_ASIDE_LABEL } from '../../../services/data/set-aside.ts'
import type { SimEngine } from '../engine.ts'
import type { Life } from '../time.ts'
import { nameIn } from './steps.ts'
import type { Storage } from './storage.ts'

const { Step } = v1.CheckpointOrder
const REPORT_MS = 1_000
const PAUSE_LIMIT_MS = 60_000
/** The longest durations of an engine call, a pass over a volume, and a rename. */
const [CALL_MS, COPY_MS, RENAME_MS] = [60, 300, 200]

export interface CheckpointAgentDeps {
  readonly clock: Clock
  readonly random: Random
  readonly fs: Fs
  readonly life: Life
  readonly engine: SimEngine
  readonly storage: Storage
}

export class CheckpointAgent {
  readonly #deps: CheckpointAgentDeps
  readonly #suspension: SuspensionDeps
  readonly #work = new LatestWork()

  constructor(deps: CheckpointAgentDeps) {
    const { clock, fs } = deps
    this.#deps = deps
    this.#suspension = { clock, fs, volumes: this.#engine(), stateDir: 'agent', claimed: new Set() }
    this.#resume()
  }

  /** Responds to the engine's `GET /volumes`. */
  list(stream: AgentFrameStream): void {
    const { volumes } = this.#deps.storage
    const Volumes = [...volumes].map(([Name, { labels }]) => ({ Name, Labels: labels }))
    const data = new TextEncoder().encode(JSON.stringify({ Volumes }))
    stream.send(make(v1.StreamFrame, { httpStatus: 200, data, end: true }))
  }

  async serve(
    request: StreamRequest,
    order: CheckpointOrder,
    stream: AgentFrameStream,
  ): Promise<void> {
    const { clock, storage } = this.#deps
    const name = nameIn(Step, order.step)
    await reply(request, stream, async (send, abort) => {
      const { signal } = abort
      const report = (more: Partial<VolumeReport>): void => {
        send({ volume: make(v1.VolumeReport, more) })
        if (more.atBarrier) storage.onStep(`barrier ${more.atBarrier} is reached`)
      }
      const keepAlive = (): void => {
        if (signal.aborted) return
        report({})
        clock.after(REPORT_MS, keepAlive)
      }
      clock.after(REPORT_MS, keepAlive)
      const barrier = request.volume?.together
        ? barrierOn(clock, stream, signal, report)
        : undefined
      storage.onStep(`${name} is ordered`)
      const work = async (): Promise<void> => {
        await this.#call(signal)
        report({ checkpoint: make(v1.CheckpointReport, await this.#run(order, signal, barrier)) })
      }
      await this.#work.run(checkpointVolumes(order), abort, work, checkpointLanes(order))
    })
    storage.onStep(`${name} has ended`)
    this.#resume()
  }

  async #run(
    { step, sources }: CheckpointOrder,
    signal: AbortSignal,
    barrier: Barrier | undefined,
  ): Promise<Partial<CheckpointReport>> {
    const { storage } = this.#deps
    const bytes = Object.fromEntries(sources.map(({ copy }) => [copy, 1]))
    if (step === Step.TAKE) return { bytes, pausedMs: await this.#take(sources, signal, barrier) }
    for (const source of sources) {
      if (step === Step.VERIFY) this.#requireCopy(source)
      else if (step === Step.EXCHANGE) await this.#exchange(source, signal)
      else if (step === Step.REVERT) await this.#revert(source, signal)
      else storage.volumes.delete(source.copy)
    }
    return { bytes }
  }

  async #take(
    sources: readonly CheckpointSource[],
    signal: AbortSignal,
    barrier: Barrier | undefined,
  ): Promise<number> {
    await this.#copy(sources, signal)
    const pause = sources.map(({ volume }) => volume)
    const options = { pause, stop: [], limitMs: PAUSE_LIMIT_MS, signal, barrier, onPhase() {} }
    const { pausedMs } = await whileQuiesced(this.#suspension, options, async () => {
      await this.#copy(sources, signal)
      this.#deps.storage.onStep('the last changes are copied')
    })
    return pausedMs
  }

  async #copy(sources: readonly CheckpointSource[], signal: AbortSignal): Promise<void> {
    const { storage } = this.#deps
    for (const { volume, copy } of sources) {
      await this.#spend(COPY_MS, signal)
      storage.write(copy, storage.read(volume))
    }
  }

  async #exchange(source: CheckpointSource, signal: AbortSignal): Promise<void> {
    const { storage } = this.#deps
    const { volume, copy, aside } = source
    if (!storage.read(aside)) {
      this.#requireCopy(source)
      storage.write(aside, undefined, { [SET_ASIDE_LABEL]: volume })
      await this.#rename(volume, aside, signal, 'the data is set aside')
    }
    if (storage.read(copy)) await this.#rename(copy, volume, signal, 'the copy is in place')
    storage.volumes.delete(copy)
  }

  async #revert({ volume, copy, aside }: CheckpointSource, signal: AbortSignal): Promise<void> {
    const { storage } = this.#deps
    if (storage.read(aside)) {
      if (storage.read(volume)) await this.#rename(volume, copy, signal, 'the copy is taken back')
      await this.#rename(aside, volume, signal, 'the data is back in place')
    }
    storage.volumes.delete(aside)
  }

  async #rename(from: string, to: string, signal: AbortSignal, step: string): Promise<void> {
    const { storage } = this.#deps
    await this.#spend(RENAME_MS, signal)
    storage.write(to, storage.read(from))
    storage.write(from, undefined)
    storage.onStep(step)
  }

  #requireCopy({ copy }: CheckpointSource): void {
    if (!this.#deps.storage.read(copy))
      throw new StatusError('FailedPrecondition', `the copy ${copy} is missing`)
  }

  /** The daemon does this when it starts and after each order, until it succeeds. */
  #resume(): void {
    resumeAll(this.#suspension).catch(() => this.#deps.clock.after(REPORT_MS, () => this.#resume()))
  }

  async #spend(maxMs: number, signal?: AbortSignal): Promise<void> {
    await sleep(this.#deps.clock, randomBelow(this.#deps.random, maxMs), signal)
    if (signal?.aborted) throw new StatusError('Cancelled', 'the operation was cancelled')
  }

  async #call(signal?: AbortSignal): Promise<void> {
    await this.#spend(CALL_MS, signal)
    await this.#deps.life.guard(this.#deps.engine.checkResponsive())
  }

  #engine(): EngineVolumes {
    const { engine, storage } = this.#deps
    const setPaused = (isPaused: boolean) => async (id: string) => {
      await this.#call()
      storage.setPaused(id, isPaused)
      storage.onStep(`a container is ${isPaused ? 'paused' : 'resumed'}`)
    }
    const used: Pick<EngineVolumes, 'running' | 'pause' | 'resume' | 'watchMounts'> = {
      running: name => this.#call().then(() => storage.users(name)),
      pause: setPaused(true),
      resume: setPaused(false),
      async watchMounts(names, signal) {
        let mounted: string | undefined
        const stop = engine.watch((id = '') => {
          const isRunning = engine.containers.get(id)?.phase === 'running'
          if (isRunning && names.some(name => storage.mounts(id, name))) mounted = `${id} started`
        })
        signal.addEventListener('abort', stop)
        return () => mounted
      },
    }
    return used as EngineVolumes
  }
}
