// A simulated node's part in checkpoints. It copies and exchanges Disk.contents.
import { type InitOf, make } from '../../proto/codec.ts'
import {
  type CheckpointOrder,
  type CheckpointSource,
  type StreamFrame,
  type StreamRequest,
  v1,
} from '../../proto/index.ts'
import { errorFrame } from '../../proto/status.ts'
import type { Duplex } from '../../runtime/duplex.ts'
import { StatusError } from '../../runtime/errors.ts'
import { SET_ASIDE_LABEL } from '../../services/data/set-aside.ts'
import type { Disk } from './disk.ts'

const { Step } = v1.CheckpointOrder
const BARRIERS = 3
const COPY_BYTES = 1_000_000

export class SimulatedCheckpoints {
  /** The names of the steps that the node has been asked for, oldest first. */
  readonly steps: string[] = []
  /** Called before each step. It may throw to fail the step. */
  onStep: (step: string) => void = () => undefined
  readonly #disk: Disk

  constructor(disk: Disk) {
    this.#disk = disk
  }

  serve({ id, volume }: StreamRequest, stream: Duplex<StreamFrame, StreamFrame>): void {
    const order = volume?.checkpoint
    if (!order) return
    const send = (frame: InitOf<typeof v1.StreamFrame>): void =>
      stream.send(make(v1.StreamFrame, { ...frame, streamId: id }))
    const finish = (): void => {
      try {
        send({ volume: { checkpoint: this.#run(order) }, end: true })
      } catch (error) {
        send(errorFrame(error))
      }
    }
    if (!volume.together || order.step !== Step.TAKE) return finish()
    stream.onMessage(({ openBarrier = 0 }) =>
      openBarrier < BARRIERS ? send({ volume: { atBarrier: openBarrier + 1 } }) : finish(),
    )
    send({ volume: { atBarrier: 1 } })
  }

  #run({ step, sources }: CheckpointOrder): InitOf<typeof v1.CheckpointReport> {
    const name = Object.entries(Step).find(([, value]) => value === step)?.[0] ?? ''
    this.steps.push(name)
    this.onStep(name)
    const bytes: Record<string, number> = {}
    for (const source of step === Step.MEASURE ? [] : sources) {
      if (step === Step.VERIFY) this.#verify(source)
      else if (step === Step.EXCHANGE) this.#exchange(source)
      else if (step === Step.REVERT) this.#revert(source)
      else if (step === Step.SET_ASIDE) this.#setAside(source)
      else if (step === Step.REMOVE) this.#remove(source.copy)
      else if (step === Step.PLACE) this.#place(source)
      else if (step === Step.DELETE) this.#delete(source)
      else if (source.directory || this.#disk.volumes.has(source.volume)) {
        this.#put(source.copy, source.directory || source.volume)
        bytes[source.copy] = COPY_BYTES
      }
    }
    return { bytes }
  }

  #verify({ copy, leftAt }: CheckpointSource): void {
    if (!leftAt) this.#require(copy)
  }

  #exchange({ volume, directory, copy, aside, labels, leftAt }: CheckpointSource): void {
    if (this.#disk.volumes.has(aside)) return
    if (leftAt) this.#put(copy, leftAt)
    this.#require(copy)
    this.#put(aside, directory || volume, { [SET_ASIDE_LABEL]: volume })
    this.#put(directory || volume, copy, labels)
    this.#remove(copy)
  }

  #revert({ volume, directory, copy, aside }: CheckpointSource): void {
    if (!this.#disk.volumes.has(aside)) return
    this.#put(copy, directory || volume)
    this.#put(directory || volume, aside)
    this.#remove(aside)
  }

  #setAside({ volume, copy, aside }: CheckpointSource): void {
    if (this.#disk.volumes.has(aside)) return
    this.#require(copy)
    this.#put(aside, copy, { [SET_ASIDE_LABEL]: volume })
    this.#remove(copy)
  }

  #place(source: CheckpointSource): void {
    const { volume, copy, labels } = source
    if (this.#hasLabels(source)) return
    if (this.#disk.volumes.has(volume))
      throw new StatusError('FailedPrecondition', `the node already has a volume named ${volume}`)
    this.#require(copy)
    this.#put(volume, copy, labels)
    this.#disk.contents.delete(copy)
  }

  #delete(source: CheckpointSource): void {
    this.#remove(source.copy)
    if (this.#hasLabels(source)) this.#remove(source.volume)
  }

  #hasLabels({ volume, labels }: CheckpointSource): boolean {
    const found = this.#disk.volumes.get(volume)?.labels
    return found !== undefined && Object.entries(labels).every(([key, text]) => found[key] === text)
  }

  #put(to: string, from: string, labels = {}): void {
    if (!to.startsWith('/')) this.#disk.volume(to, labels).isWritten = true
    this.#disk.contents.set(to, this.#disk.contents.get(from) ?? '')
  }

  #remove(volume: string): void {
    this.#disk.volumes.delete(volume)
    this.#disk.contents.delete(volume)
  }

  #require(copy: string): void {
    if (!this.#disk.volumes.has(copy))
      throw new StatusError('FailedPrecondition', `the copy ${copy} is missing`)
  }
}
