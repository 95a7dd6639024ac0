// Models the data of volumes that fail over. Simulates how hosts execute the managers' volume
// commands, and checks that a container starts only with current data and with all its volumes from
// the same point in time.
import { make } from '../../proto/codec.ts'
import {
  type StreamFrame,
  type StreamRequest,
  v1,
  type VolumeOrder,
  type VolumeReport,
} from '../../proto/index.ts'
import type { Clock } from '../../runtime/clock.ts'
import type { Duplex } from '../../runtime/duplex.ts'

export const FAILOVER_SERVICE = 'ledger'
export const FAILOVER_VOLUMES = ['ledger-data', 'ledger-log']

const { Kind } = v1.VolumeLeftover
const { Step } = v1.RestoreOrder
/** Duration of a volume operation. It is long enough for faults to interrupt the operation. */
const WORK_MS = 1_500

/** A volume's data directory. A restore creates a new directory. */
interface Directory {
  /** Number of the backup run that the directory was restored from, or 0 if it was not restored. */
  readonly run: number
  isWritten: boolean
}

export class FailoverData {
  /** Number of times that a container started with restored data. */
  failovers = 0
  readonly #fail: (what: string) => void
  /**
   * Volume directories, keyed by host and volume name. A directory that is staged or set aside
   * during a move is keyed by host and move ID instead.
   */
  readonly #directories = new Map<string, Directory>()
  /** The directory that the most recent writer used, keyed by volume name. */
  readonly #current = new Map<string, Directory>()
  #runs = 0

  constructor(fail: (what: string) => void) {
    this.#fail = fail
  }

  /** Called when a container that mounts the volumes is running on the host. */
  runs(hostId: string): void {
    const found = FAILOVER_VOLUMES.map(name => {
      const current = this.#current.get(name)
      const directory = this.#directories.get(`${hostId}/${name}`) ?? { run: 0, isWritten: false }
      const isRestored = directory.run > 0 && !directory.isWritten
      if (current && directory !== current && !isRestored)
        this.#fail(`volume ${name} is ${directory.isWritten ? 'outdated' : 'empty'} on ${hostId}`)
      directory.isWritten = true
      this.#directories.set(`${hostId}/${name}`, directory)
      this.#current.set(name, directory)
      return { run: directory.run, isRestored }
    })
    if (new Set(found.map(({ run }) => run)).size > 1)
      this.#fail(`the volumes on ${hostId} are from different backups`)
    if (found.some(({ isRestored }) => isRestored)) this.failovers += 1
  }

  /** @param clock the clock of the host's daemon; its timers are cancelled when the daemon exits */
  async serve(
    { hostId, clock }: { readonly hostId: string; readonly clock: Clock },
    request: StreamRequest,
    order: VolumeOrder,
    stream: Duplex<StreamFrame, StreamFrame>,
  ): Promise<void> {
    const send = (frame: Partial<StreamFrame>): void =>
      stream.send({ ...make(v1.StreamFrame, { streamId: request.id }), ...frame })
    send({})
    const cancel = clock.after(WORK_MS, () => {
      for (const report of this.#carryOut(hostId, order))
        send({ volume: make(v1.VolumeReport, report) })
      send({ end: true })
      stream.end()
    })
    stream.onEnd(cancel)
  }

  #carryOut(hostId: string, order: VolumeOrder): readonly Partial<VolumeReport>[] {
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
    if (order.kind === 'check') return [{ checked: make(v1.DataMark, { mark: hostId }) }]
    if (order.kind === 'backup' || order.kind === 'backupSet') {
      const snapshot = String(++this.#runs)
      const members = order.kind === 'backup' ? [order] : order.backupSet.members
      return members.map(({ volume }) => ({ volume, snapshot }))
    }
    // As the real agent does, skip any steps that an earlier command has already completed.
    const swapped = `${hostId}/swapped-${order.moveId}`
    if (order.kind === 'restore' && order.restore.step === Step.STAGE) {
      const snapshot = order.restore.restore?.snapshot ?? ''
      if (!directories.has(swapped))
        directories.set(staged, { run: Number(snapshot), isWritten: false })
      return [{ snapshot }]
    }
    if (order.kind === 'restore' && !directories.has(swapped)) {
      directories.set(swapped, { run: 0, isWritten: false })
      rename(named, aside)
      rename(staged, named)
    }
    const kind = order.kind === 'remove' ? order.remove.kind : undefined
    if (kind === Kind.SUPERSEDED && !directories.has(aside)) rename(named, aside)
    if (kind === Kind.ROLLBACK && directories.delete(swapped)) {
      directories.delete(named)
      rename(aside, named)
    }
    return [{ setAside: kind !== Kind.WORKSPACE && directories.has(aside) }]
  }
}
