import { make } from '../../proto/codec.ts'
import {
  type CheckData,
  type DataMark,
  type BackupMember,
  type BackupPhase,
  type SeedOrder,
  type SeedReport,
  type StreamRequest,
  type VolumeOrder,
  type VolumeReport,
  v1,
} from '../../proto/index.ts'
import { onAbort } from '../../runtime/abort.ts'
import { withTimeout } from '../../runtime/deadline.ts'
import { StatusError } from '../../runtime/errors.ts'
import { CLUSTER_REPOSITORY } from '../../services/backup/repository.ts'
import { isCopyName } from '../../services/data/checkpoint.ts'
import { type AgentFrameStream, reply } from '../reply.ts'
import { backupVolumes, listBackups } from './backup.ts'
import { type Barrier, barrierOn } from './barrier.ts'
import { receiveCopy } from './checkpoint/receive.ts'
import { checkpointLanes, checkpointVolumes, runCheckpointStep } from './checkpoint/steps.ts'
import type { CheckpointDeps } from './checkpoint/take.ts'
import { withDirectories } from './directories.ts'
import { copyRepository } from './holder/copy.ts'
import { type HolderDeps, Repositories } from './holder/repositories.ts'
import { linkedOrder, type OpenLink, withTunnels } from './holder/tunnel.ts'
import { reportDatabases } from './find-databases.ts'
import { LatestWork } from './latest-work.ts'
import { changedVolume, cleanUpLeftover } from './leftover.ts'
import { checkCurrentData, clearMoved, recordMoved, requireCurrentData } from './moved.ts'
import { probeStorage } from './probe.ts'
import { measureRestore, restoreVolume } from './restore.ts'
import { RollbackPriority } from './seed/priority.ts'
import { Seeder, type SeederDeps } from './seed/seeder.ts'
import { isSeedWrite } from './seed/step.ts'
import { measureSetAside } from './set-aside.ts'
import { resumeAll } from './suspension.ts'
import { fetchVolume, offerVolume } from './transfer.ts'

/**
 * Interval between progress reports. The managers consider the node lost if reports stop arriving
 * (see manager/data/volumes/node-orders.ts).
 */
const REPORT_MS = 1_000
const STOP_MS = 5_000

type Report = (report: Partial<VolumeReport>) => void

interface OrderContext {
  readonly open: OpenLink
  readonly abort: AbortController
  readonly report: Report
  /** Set if other nodes take part in the operation. */
  readonly barrier: Barrier | undefined
}

/**
 * Executes the managers' requests (orders) to move, back up, restore or seed this node's volumes. A
 * new request for a volume cancels any earlier one, which must have come from a previous leader.
 * Only checkpoints, and backups to different destinations, run concurrently.
 */
export class VolumeOrders {
  readonly #deps: CheckpointDeps & HolderDeps
  readonly #held: Repositories
  readonly #work = new LatestWork()
  readonly #seeder: Seeder
  readonly #rollbacks: RollbackPriority

  constructor(deps: CheckpointDeps & SeederDeps & HolderDeps) {
    this.#deps = deps
    this.#held = new Repositories(deps)
    this.#seeder = new Seeder(deps)
    this.#rollbacks = new RollbackPriority(deps.clock)
  }

  /**
   * Resumes containers that an earlier backup or agent process left paused or stopped.
   * @throws if a container could not be resumed, in which case the caller should retry
   */
  resume(): Promise<void> {
    return resumeAll(this.#deps)
  }

  /**
   * Cancels all volume operations, and waits briefly for backups to resume the containers that they
   * suspended.
   */
  async stop(): Promise<void> {
    const ended = this.#work.cancelAll()
    if (this.#deps.claimed.size === 0) return
    // Any containers that are still suspended will be resumed when the agent next starts.
    await withTimeout(this.#deps.clock, STOP_MS, 'resuming', ended).catch(() => undefined)
  }

  /**
   * Executes one volume request and reports on the request's stream. Closing the stream cancels the
   * operation. Never rejects.
   */
  serve(request: StreamRequest, order: VolumeOrder, stream: AgentFrameStream): Promise<void> {
    return reply(request, stream, async (send, abort) => {
      let copiedBytes = 0
      const report: Report = more => {
        if (more.copiedBytes !== undefined) copiedBytes = more.copiedBytes
        else send({ volume: make(v1.VolumeReport, more) })
      }
      const cancel = this.#everySecond(abort.signal, () =>
        send({ volume: make(v1.VolumeReport, { copiedBytes }) }),
      )
      const barrier = order.together
        ? barrierOn(this.#deps.clock, stream, abort.signal, report)
        : undefined
      await withTunnels(this.#deps, async open =>
        this.#route(await linkedOrder(order, open), { open, abort, report, barrier }),
      ).finally(cancel)
    })
  }

  async #route(order: VolumeOrder, { open, abort, report, barrier }: OrderContext): Promise<void> {
    // Listing a repository does not interfere with other work on the volume.
    if (order.kind === 'list') report(await listBackups(this.#deps, order.list, abort.signal))
    else if (order.kind === 'measure')
      report({ space: await measureRestore(this.#deps, order.measure, abort.signal) })
    else if (order.kind === 'sizeOf')
      report({ sizeBytes: await measureSetAside(this.#deps, order.sizeOf, abort.signal) })
    else if (order.kind === 'probe') report(await probeStorage(this.#deps, order.probe))
    else if (order.kind === 'check') report({ checked: await this.#check(order.check) })
    else if (order.kind === 'seed') report({ seed: await this.#seed(order.volume, order.seed) })
    else if (order.kind === 'serve') await this.#held.serve(order.serve, abort.signal, report)
    else if (order.kind === 'copy')
      report(await copyRepository(this.#deps, this.#held, order.copy, open, abort.signal))
    else if (order.kind === 'sweep') report(await this.#held.sweep(order.sweep, abort.signal))
    else if (order.kind === 'checkpoint') {
      const context = { signal: abort.signal, barrier, report }
      await this.#runExclusive(order, abort, () =>
        runCheckpointStep(this.#deps, order.checkpoint, context),
      )
    } else {
      const volumes = volumesOf(order)
      const run = (): Promise<void> =>
        this.#runExclusive(order, abort, () => this.#do(order, abort.signal, report, barrier))
      await (membersOf(order).length > 0 ? this.#rollbacks.runBackup(volumes, abort, run) : run())
    }
  }

  async #check(check: CheckData): Promise<DataMark> {
    const found = await checkCurrentData(this.#deps, check)
    // The source may be a file, or unreadable. Neither may fail the check for missing data.
    const databases = await reportDatabases(this.#deps, check.source).catch(() => undefined)
    return databases === undefined ? found : { ...found, databases }
  }

  /** A write cancels only the work that yields, except that a rollback interrupts a backup. */
  async #seed(volume: string, order: SeedOrder): Promise<SeedReport> {
    if (order.kind === 'revert') this.#rollbacks.claim(volume)
    if (isSeedWrite(order) && this.#work.has(volume)) await this.#work.cancelYielding(volume)
    const report = await this.#seeder.serve(volume, order, () => {
      if (isSeedWrite(order) && this.#work.has(volume))
        throw new StatusError('Unavailable', `volume ${volume} is being backed up, copied or moved`)
    })
    if (order.kind === 'revert' && !report.running) this.#rollbacks.release(volume)
    return report
  }

  async #runExclusive(
    order: VolumeOrder,
    abort: AbortController,
    work: () => Promise<void>,
  ): Promise<void> {
    const volumes = volumesOf(order)
    const yields = order.checkpoint?.yields === true
    if (yields && volumes.some(volume => this.#seeder.isWriting(volume)))
      throw new StatusError('Unavailable', 'a deploy is copying files into the data')
    const seeds = Promise.all(volumes.map(volume => this.#seeder.interrupt(volume)))
    const start = async (): Promise<void> => {
      await seeds
      if (abort.signal.aborted)
        throw new StatusError('Cancelled', 'the volume operation was cancelled')
      await work()
    }
    await this.#work.run(volumes, abort, start, lanesOf(order), yields).catch((error: unknown) => {
      // A tool that is cancelled fails like any other, but the request has to be repeated.
      if (!yields || !abort.signal.aborted) throw error
      throw new StatusError('Unavailable', 'other work on the data went first', { cause: error })
    })
  }

  async #do(
    order: VolumeOrder,
    signal: AbortSignal,
    report: Report,
    barrier?: Barrier,
  ): Promise<void> {
    const { volume, moveId } = order
    if (order.kind === 'offer') {
      const { directory, dataMark } = order.offer
      await requireCurrentData(this.#deps, [volume], directory || volume, dataMark)
      return withDirectories(this.#deps, directoriesOf(order), async deps => {
        const offered = await offerVolume(deps, volume, order.offer)
        report({ offer: offered.offer })
        await new Promise<void>(resolve => onAbort(signal, resolve))
        await offered.close()
      })
    }
    if (order.kind === 'fetch' && isCopyName(volume))
      return receiveCopy(this.#deps, volume, order.fetch, signal)
    if (order.kind === 'fetch' || order.kind === 'restore') await clearMoved(this.#deps, volume)
    if (order.kind === 'fetch') {
      const fetch = { volume, moveId, fetch: order.fetch }
      await fetchVolume(this.#deps, fetch, signal, copiedBytes => report({ copiedBytes }))
      return report({ reserved: !order.fetch.last })
    }
    if (order.kind === 'backup' || order.kind === 'backupSet') {
      const onPhase = (backupPhase: BackupPhase): void => report({ backupPhase })
      const set = { id: moveId, members: membersOf(order) }
      const deps = { ...this.#deps, onProgress: (copiedBytes: number) => report({ copiedBytes }) }
      await withDirectories(
        deps,
        directoriesOf(order),
        reading => backupVolumes({ ...reading, barrier }, set, signal, onPhase, report),
        [...destinationsOf(order).values()].toSorted().join(),
      )
      return
    }
    if (order.kind === 'restore')
      return report(await restoreVolume(this.#deps, order, order.restore, signal))
    if (order.kind !== 'remove')
      throw new StatusError(
        'Unimplemented',
        'this node does not support this type of volume operation',
      )
    report(await cleanUpLeftover(this.#deps, volume, { moveId, kind: order.remove.kind }))
    // This comes last, because the disk may be full until the data has been removed.
    if (order.moved) await recordMoved(this.#deps, volume, order.moved)
  }

  #everySecond(signal: AbortSignal, act: () => void): () => void {
    let cancel = (): void => undefined
    const next = (): void => {
      cancel = this.#deps.clock.after(REPORT_MS, () => {
        if (signal.aborted) return
        act()
        next()
      })
    }
    next()
    return () => cancel()
  }
}

/** Returns the volumes that a backup request covers. */
function membersOf(order: VolumeOrder): readonly BackupMember[] {
  if (order.kind === 'backupSet') return order.backupSet.members
  return order.kind === 'backup' ? [{ volume: order.volume, order: order.backup }] : []
}

/** Returns a backup's destination for each volume. A holder's address changes with every run. */
function destinationsOf(request: VolumeOrder): ReadonlyMap<string, string> {
  return new Map(
    membersOf(request).map(({ volume, order }) => [
      volume,
      order?.link ? CLUSTER_REPOSITORY : (order?.backup?.repository ?? ''),
    ]),
  )
}

function lanesOf(order: VolumeOrder): ReadonlyMap<string, string> {
  return order.kind === 'checkpoint' ? checkpointLanes(order.checkpoint) : destinationsOf(order)
}

function volumesOf(order: VolumeOrder): readonly string[] {
  if (order.kind === 'checkpoint') return checkpointVolumes(order.checkpoint)
  return [...new Set([changedVolume(order), ...membersOf(order).map(({ volume }) => volume)])]
}

/** Returns the host paths that a request reads in place of engine volumes, by volume name. */
function directoriesOf(request: VolumeOrder): ReadonlyMap<string, string> {
  const sources =
    request.kind === 'offer'
      ? [{ volume: request.volume, order: request.offer }]
      : membersOf(request)
  return new Map(
    sources.flatMap(({ volume, order }) => (order?.directory ? [[volume, order.directory]] : [])),
  )
}
