// Models the volumes and host paths on all hosts' disks, and how the hosts execute the managers'
// requests to inspect, move, back up and restore them.
import { make } from '../../proto/codec.ts'
import {
  type EngineCall,
  type StreamFrame,
  type StreamRequest,
  v1,
  type VolumeOrder,
  type VolumeReport,
} from '../../proto/index.ts'
import { errorFrame } from '../../proto/status.ts'
import type { Clock } from '../../runtime/clock.ts'
import type { Duplex } from '../../runtime/duplex.ts'
import { StatusError } from '../../runtime/errors.ts'
import { PATHS_ROUTE } from '../../services/data/paths-request.ts'

const { Kind } = v1.VolumeLeftover
const { Step } = v1.RestoreOrder
/** Duration of a volume operation. It is long enough for faults to interrupt the operation. */
const WORK_MS = 1_500
/** Duration of a copy pass. It is short enough for a move to finish during a short storm. */
const COPY_MS = 300

type FrameStream = Duplex<StreamFrame, StreamFrame>

/** The content of a volume or a host path on one host. */
export interface Directory {
  /** Number of the backup run that the directory was restored from, or 0 if it was not restored. */
  readonly run: number
  /** Number of the last record written since the directory was created or restored, or 0. */
  record: number
}

export class Disks {
  /** Number of times that a volume's data has arrived on another host. */
  moves = 0
  /**
   * Directories, keyed by host and volume name or path. A directory that is staged or set aside
   * during a restore is keyed by host and move ID instead.
   */
  readonly #directories = new Map<string, Directory>()
  #runs = 0

  find(hostId: string, source: string): Directory | undefined {
    return this.#directories.get(`${hostId}/${source}`)
  }

  /** Returns the directory, and creates it if it is missing, as an engine does. */
  mount(hostId: string, source: string): Directory {
    const directory = this.find(hostId, source) ?? { run: 0, record: 0 }
    this.#directories.set(`${hostId}/${source}`, directory)
    return directory
  }

  remove(hostId: string, source: string): void {
    this.#directories.delete(`${hostId}/${source}`)
  }

  /** Responds to a query about host paths, and rejects all other engine requests. */
  async inspect(hostId: string, { path }: EngineCall, stream: FrameStream): Promise<void> {
    const frame = path.startsWith(PATHS_ROUTE)
      ? { httpStatus: 200, data: this.#describe(hostId, path.slice(PATHS_ROUTE.length)), end: true }
      : errorFrame(new StatusError('Unimplemented', 'a simulated engine has no HTTP API'))
    // The manager closes the stream. Closing it here would abort the connection before it opens.
    stream.send(make(v1.StreamFrame, frame))
  }

  #describe(hostId: string, query: string): Uint8Array {
    const paths = new URLSearchParams(query).getAll('path').filter(path => this.find(hostId, path))
    const facts = Object.fromEntries(paths.map(path => [path, { state: 'directory' }]))
    return new TextEncoder().encode(JSON.stringify(facts))
  }

  /** @param clock the clock of the host's daemon; its timers are cancelled when the daemon exits */
  async serve(
    { hostId, clock }: { readonly hostId: string; readonly clock: Clock },
    request: StreamRequest,
    order: VolumeOrder,
    stream: FrameStream,
  ): Promise<void> {
    const send = (frame: Partial<StreamFrame>): void =>
      stream.send({ ...make(v1.StreamFrame, { streamId: request.id }), ...frame })
    send({})
    // An offer stays open until the leader closes its stream.
    if (order.kind === 'offer') return send({ volume: make(v1.VolumeReport, { offer: {} }) })
    // A copy pass misses the records that are written after it has begun.
    const source = order.kind === 'fetch' && this.find(order.fetch.fromNodeId, order.volume)
    const copy = { run: 0, record: 0, ...source }
    const cancel = clock.after(order.kind === 'fetch' ? COPY_MS : WORK_MS, () => {
      if (order.kind === 'fetch' && order.fetch.last) {
        this.#directories.set(`${hostId}/${order.volume}`, copy)
        this.moves += 1
      }
      for (const report of this.#carryOut(hostId, order))
        send({ volume: make(v1.VolumeReport, report) })
      send({ end: true })
      stream.end()
    })
    stream.onEnd(cancel)
  }

  #carryOut(hostId: string, order: VolumeOrder): readonly Partial<VolumeReport>[] {
    if (order.kind === 'fetch') return [{ reserved: true }]
    if (order.kind === 'sizeOf') return [{ sizeBytes: 1 }]
    if (order.kind === 'check') return [{ checked: make(v1.DataMark, { mark: hostId }) }]
    const directories = this.#directories
    const [named, staged, aside] = [
      order.volume,
      `staged-${order.moveId}`,
      `aside-${order.moveId}`,
    ].map(name => `${hostId}/${name}`) as [string, string, string]
    const rename = (from: string, to: string): void => {
      const directory = directories.get(from)
      if (directory) directories.set(to, directory)
      directories.delete(from)
    }
    if (order.kind === 'backup' || order.kind === 'backupSet') {
      const snapshot = String(++this.#runs)
      const members = order.kind === 'backup' ? [order] : order.backupSet.members
      return members.map(({ volume }) => ({ volume, snapshot }))
    }
    // As the real agent does, skip any steps that an earlier command has already completed.
    const swapped = `${hostId}/swapped-${order.moveId}`
    if (order.kind === 'restore' && order.restore.step === Step.STAGE) {
      const snapshot = order.restore.restore?.snapshot ?? ''
      if (!directories.has(swapped)) directories.set(staged, { run: Number(snapshot), record: 0 })
      return [{ snapshot }]
    }
    if (order.kind === 'restore' && !directories.has(swapped)) {
      directories.set(swapped, { run: 0, record: 0 })
      rename(named, aside)
      rename(staged, named)
    }
    const kind = order.kind === 'remove' ? order.remove.kind : undefined
    if (kind === Kind.SOURCE || kind === Kind.PARTIAL) this.remove(hostId, order.volume)
    if (kind === Kind.SUPERSEDED && !directories.has(aside)) rename(named, aside)
    if (kind === Kind.KEPT_SOURCE) rename(named, aside)
    if (kind === Kind.REPLACED) directories.delete(aside)
    if (kind === Kind.ROLLBACK && directories.delete(swapped)) {
      directories.delete(named)
      rename(aside, named)
    }
    return [{ setAside: kind !== Kind.WORKSPACE && directories.has(aside) }]
  }
}
