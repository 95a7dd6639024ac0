// Records the resource usage of the node and its containers over the last hour. The samples are
// stored only in memory, and are sent when a manager requests them.
import { make } from '../../proto/codec.ts'
import {
  type Task,
  type Usage,
  type UsageAnswer,
  type UsageQuestion,
  v1,
} from '../../proto/index.ts'
import type { Clock } from '../../runtime/clock.ts'
import type { KernelFiles } from '../../runtime/kernel-files.ts'
import { TimeSlicer } from '../../runtime/pace.ts'
import type { DiskSpace } from '../disk/watermarks.ts'
import { ConnectionCounter } from './connections.ts'
import { UsageTimeSeries, MAX_SAMPLES, SampleTimestamps, SAMPLE_MS } from './time-series.ts'
import { RemovedTasks, type SlotUsage, sumBySlot } from './slots.ts'
import { LoadTracker } from './load.ts'
import {
  type Meter,
  type UsageReading,
  containerMeter,
  hasOwnNetwork,
  hostMeter,
} from './meters.ts'

/** Maximum number of containers to measure. This limits the samples to 12 MB. */
const MAX_TASKS = 1_000

export interface UsageDeps {
  readonly clock: Clock
  readonly files: KernelFiles
  readonly nodeId: string
  /**
   * Returns the network interface that connects to the other nodes, or an empty string if it is
   * unknown.
   */
  readonly device: () => string
  /** Returns the file systems that hold the engine's data. */
  readonly disks: () => readonly DiskSpace[]
  readonly tasks: () => readonly Task[]
}

interface Measured extends SlotUsage {
  readonly pid: number
  readonly meter: Meter | undefined
  /** Undefined if the container does not have its own network namespace. */
  readonly connections?: ConnectionCounter | undefined
}

export class UsageRecorder {
  readonly load: LoadTracker
  readonly #deps: UsageDeps
  readonly #timestamps = new SampleTimestamps()
  readonly #node: Measured
  readonly #tasks = new Map<string, Measured>()
  readonly #removed = new RemovedTasks()

  constructor(deps: UsageDeps) {
    this.#deps = deps
    const kernelId = deps.files.read('/proc/sys/kernel/random/boot_id')?.trim() ?? ''
    this.load = new LoadTracker(deps.clock, kernelId)
    this.#node = {
      serviceId: '',
      slot: 0,
      pid: 0,
      meter: hostMeter(deps.files, deps.device),
      course: new UsageTimeSeries(),
    }
  }

  /** Takes one sample of the node and each container. Call this every SAMPLE_MS. */
  async sample(): Promise<void> {
    const { clock, tasks } = this.#deps
    const pace = new TimeSlicer(clock)
    const index = this.#timestamps.add(clock.monotonic())
    const measure = ({ meter, course, connections }: Measured): UsageReading | undefined => {
      const reading = meter?.()
      course.set(index, clock.monotonic(), reading)
      // If there was no traffic, the container cannot have accepted a connection.
      if (reading?.hasTraffic !== false) connections?.sample()
      return reading
    }
    const host = measure(this.#node)
    const readings = new Map<string, UsageReading>()
    const present = tasks().slice(0, MAX_TASKS)
    const ids = new Set(present.map(({ id }) => id))
    for (const [id, measured] of this.#tasks) {
      if (ids.has(id)) continue
      this.#tasks.delete(id)
      this.#removed.add(measured, clock.monotonic())
    }
    this.#removed.advance(index, clock.monotonic())
    for (const task of present) {
      const measured = this.#measured(task)
      const reading = measured && measure(measured)
      if (reading) readings.set(task.id, reading)
      if (pace.isDue()) await pace.pause()
    }
    this.load.add(host, readings)
  }

  query({ taskIds, node, serviceId, spanMs, stepMs }: UsageQuestion): UsageAnswer {
    const { clock, nodeId } = this.#deps
    const span = Math.min(spanMs, MAX_SAMPLES * SAMPLE_MS)
    const fromMs = clock.monotonic() - span
    const startMs = clock.now() - span
    const usage = (
      taskId: string,
      { course, connections }: Measured,
    ): UsageAnswer['usages'][number] => {
      const samples = course.read(this.#timestamps, fromMs, stepMs)
      return make(v1.Usage, {
        taskId,
        nodeId,
        startMs,
        samples: new Uint8Array(samples.buffer),
        ...connections?.count(),
        ...(taskId === '' && fullestDisk(this.#deps.disks())),
      })
    }
    const usages = taskIds.flatMap(id => {
      const measured = this.#tasks.get(id)
      return measured ? [usage(id, measured)] : []
    })
    const slots = this.#slots(serviceId).flatMap(({ slot, course }) => {
      const samples = new Uint8Array(course.read(this.#timestamps, fromMs, stepMs, true).buffer)
      if (samples.length === 0) return []
      return [make(v1.Usage, { serviceId, slot, nodeId, startMs, samples })]
    })
    return { usages: [...(node ? [usage('', this.#node)] : []), ...usages, ...slots] }
  }

  #slots(serviceId: string): readonly SlotUsage[] {
    if (serviceId === '') return []
    const all = [...this.#tasks.values(), ...this.#removed.slots()]
    return sumBySlot(all.filter(each => each.serviceId === serviceId))
  }

  /**
   * Returns a task's resource usage meters. A restarted container has a new process but keeps the
   * same time series.
   */
  #measured({ id, serviceId, slot, status }: Task): Measured | undefined {
    const { pid = 0, containerId = '' } = status?.container ?? {}
    const known = this.#tasks.get(id)
    if (known?.pid === pid || (pid === 0 && !known)) return known
    const { files } = this.#deps
    const meter = pid === 0 ? undefined : containerMeter(files, pid, containerId)
    const connections =
      pid !== 0 && hasOwnNetwork(files, pid) ? new ConnectionCounter(files, pid) : undefined
    const course = known?.course ?? new UsageTimeSeries()
    const measured = { serviceId, slot, pid, meter, course, connections }
    this.#tasks.set(id, measured)
    return measured
  }
}

function fullestDisk(disks: readonly DiskSpace[]): Pick<Usage, 'diskSizeBytes' | 'diskUsedBytes'> {
  const [{ sizeBytes, freeBytes } = { sizeBytes: 0, freeBytes: 0 }] = disks
    .filter(disk => disk.sizeBytes > 0)
    .toSorted((a, b) => a.freeBytes / a.sizeBytes - b.freeBytes / b.sizeBytes)
  return { diskSizeBytes: sizeBytes, diskUsedBytes: sizeBytes - freeBytes }
}
