// Simulated nodes that store a volume. They model task writes and execute the managers' volume
// operations as agent/volumes does.
import { make } from '../../../../proto/codec.ts'
import {
  BackupPhase,
  type StreamFrame,
  type StreamRequest,
  type Task,
  TaskState,
  v1,
  type VolumeOrder,
  type VolumeReport,
  type VolumeSnapshot,
} from '../../../../proto/index.ts'
import { duplexPair } from '../../../../runtime/duplex.ts'
import { StatusError, grpcCode, toStatusError } from '../../../../runtime/errors.ts'
import { isRunnable, observedState } from '../../../../services/task/task.ts'
import type { World } from '../../world.ts'

const { Kind } = v1.VolumeLeftover
const COPY_MS = 300

interface Workspace {
  /** The staged data, or undefined once it has been installed under the volume's name. */
  data: number | undefined
}

/**
 * Simulates the volume db-data on several nodes. The volume's data is represented by the number of
 * writes that its task has made.
 */
export class DataWorld {
  readonly world: World
  /** Volume data by node ID. */
  readonly data = new Map<string, number>()
  readonly workspaces = new Map<string, Workspace>()
  /** Data that was replaced by a restore, keyed by "<move id> on <node>". */
  readonly setAside = new Map<string, number>()
  /** Snapshots in the repositories, by volume. */
  readonly snapshots = new Map<string, VolumeSnapshot[]>()
  readonly refusals = new Map<string, StatusError>()
  /** The latest value written by the newest task, on any node. */
  written = 0
  /** Number of writes that were missing when a task started. */
  lost = 0
  /** The tasks on the node that were able to write while the last backup was being taken. */
  readWith: readonly Task[] = []
  /** The volumes included in each backup operation. */
  readonly backupOrders: (readonly string[])[] = []
  /** Backups to repositories with these prefixes report progress, but never finish. */
  readonly stalled: string[] = []
  stalledPhase: BackupPhase = BackupPhase.BACKUP_LIVE
  /** Backups to repositories with these prefixes fail. */
  readonly unreachable: string[] = []
  /** Called when a volume operation starts and again when it finishes. */
  onStep: (nodeId: string) => void = () => undefined
  readonly #started = new Set<string>()

  constructor(world: World) {
    this.world = world
    for (const [id, agent] of world.agents) agent.onStream = request => this.#serve(id, request)
  }

  /** Simulates one write by each running task. */
  write(): void {
    for (const task of this.world.store.view(tx => tx.list('task'))) {
      const isRunning = observedState(task) === TaskState.RUNNING
      if (!isRunning || !this.world.agents.get(task.nodeId)?.tasks.has(task.id)) continue
      const found = this.data.get(task.nodeId) ?? 0
      if (!this.#started.has(task.id)) this.lost += this.written - found
      this.#started.add(task.id)
      this.written = found + 1
      this.data.set(task.nodeId, this.written)
    }
  }

  #serve(nodeId: string, request: StreamRequest): void {
    if (request.kind !== 'volume') return
    const [ours, theirs] = duplexPair<StreamFrame, StreamFrame>()
    const send = (frame: Partial<StreamFrame>): void =>
      ours.send({ ...make(v1.StreamFrame, { streamId: request.id }), ...frame })
    this.world.dispatcher.attachStream(
      { nodeId },
      make(v1.StreamFrame, { streamId: request.id }),
      theirs,
    )
    let isOver = false
    ours.onEnd(() => {
      isOver = true
    })
    // A check of the data marks can arrive at any time, and is not a step of an operation.
    const isStep = request.volume.kind !== 'check'
    if (isStep) this.onStep(nodeId)
    const done = (act: () => void): void => {
      if (isOver) return
      try {
        const refusal = this.refusals.get(nodeId)
        if (refusal) throw refusal
        act()
        if (isStep) this.onStep(nodeId)
        send({ end: true })
      } catch (thrown) {
        const error = toStatusError(thrown)
        send({ end: true, error: error.message, errorCode: grpcCode(error.code) })
      }
      ours.end()
    }
    const { volume: order } = request
    if (order.kind === 'offer') {
      const offer = make(v1.VolumeOffer, {
        address: `${nodeId}:1`,
        token: 't',
        totalBytes: 100,
      })
      send({ volume: make(v1.VolumeReport, { offer }) })
    } else if (order.kind === 'fetch')
      this.world.clock.after(COPY_MS, () =>
        done(() => {
          this.#fetch(nodeId, order)
          send({ volume: make(v1.VolumeReport, { reserved: !order.fetch.last }) })
        }),
      )
    else if (order.kind === 'backup' || order.kind === 'backupSet') {
      // Requests sent to agents running release 0.2 do not specify the volume.
      const members = order.backupSet?.members ?? [{ volume: '', order: order.backup }]
      this.backupOrders.push(members.map(({ volume }) => volume || order.volume))
      const isTarget = (prefix: string): boolean =>
        members[0]?.order?.backup?.repository.startsWith(prefix) === true
      const stall = (): void => {
        if (isOver) return
        send({ volume: make(v1.VolumeReport, { backupPhase: this.stalledPhase }) })
        this.world.clock.after(10_000, stall)
      }
      if (this.stalled.some(isTarget)) return stall()
      const isStill = members.some(member => member.order?.backup?.stop === true)
      const tell = (backupPhase: BackupPhase): void => {
        if (isStill) send({ volume: make(v1.VolumeReport, { backupPhase }) })
      }
      tell(BackupPhase.BACKUP_STILL)
      this.world.clock.after(COPY_MS, () =>
        done(() => {
          if (this.unreachable.some(isTarget)) throw new StatusError('Internal', 'no route')
          this.readWith = this.world.store.view(tx => tx.tasksOnNode(nodeId)).filter(isRunnable)
          tell(BackupPhase.BACKUP_READ)
          const snapshot = `snapshot-${this.data.get(nodeId)}`
          const capture = order.backupSet && { capturedAfterMs: 200, pausedMs: 50 }
          const result = { snapshot, totalBytes: 100, addedBytes: 10, ...capture }
          for (const { volume } of members)
            send({ volume: make(v1.VolumeReport, { ...result, volume }) })
        }),
      )
    } else if (order.kind === 'probe') {
      const { volume, directory } = order.probe
      const empty = !this.data.has(this.#key(nodeId, { ...order, volume }))
      const sameFilesystem = !directory.startsWith('/mnt/')
      done(() => send({ volume: make(v1.VolumeReport, { empty, sameFilesystem }) }))
    } else if (order.kind === 'list') {
      const snapshots = this.snapshots.get(order.volume) ?? []
      done(() => send({ volume: make(v1.VolumeReport, { snapshots }) }))
    } else if (order.kind === 'restore')
      this.world.clock.after(COPY_MS, () =>
        done(() => send({ volume: make(v1.VolumeReport, this.#restore(nodeId, order)) })),
      )
    else if (order.kind === 'remove')
      done(() => {
        const setAside = this.#remove(nodeId, order)
        send({ volume: make(v1.VolumeReport, { setAside }) })
      })
  }

  /**
   * Simulates a restore. The restored data is the number at the end of the snapshot ID, or 1 if no
   * ID is given.
   */
  #restore(nodeId: string, order: VolumeOrder): Partial<VolumeReport> {
    if (order.kind !== 'restore') return {}
    const at = this.#key(nodeId, order)
    if (order.restore.step !== v1.RestoreOrder.Step.SWAP) {
      const snapshot = order.restore.restore?.snapshot || '1'
      if (!this.workspaces.has(at)) this.workspaces.set(at, { data: Number(/\d+$/.exec(snapshot)) })
      return { snapshot }
    }
    const workspace = this.workspaces.get(at)
    if (!workspace) throw new StatusError('FailedPrecondition', 'nothing is staged')
    if (workspace.data !== undefined) {
      this.#moveAside(nodeId, order)
      this.data.set(at, workspace.data)
      workspace.data = undefined
    }
    return { setAside: this.setAside.has(`${order.moveId} on ${nodeId}`) }
  }

  #moveAside(nodeId: string, order: VolumeOrder): void {
    const at = this.#key(nodeId, order)
    const data = this.data.get(at)
    if (data !== undefined) this.setAside.set(`${order.moveId} on ${nodeId}`, data)
    this.data.delete(at)
  }

  #fetch(nodeId: string, order: VolumeOrder): void {
    if (order.kind !== 'fetch') return
    const at = this.#key(nodeId, order)
    const workspace = this.workspaces.get(at) ?? { data: 0 }
    this.workspaces.set(at, workspace)
    if (workspace.data === undefined) this.data.delete(at)
    if (this.data.has(at)) throw new StatusError('FailedPrecondition', 'other data')
    workspace.data = this.data.get(this.#key(order.fetch.fromNodeId, order)) ?? 0
    if (!order.fetch.last) return
    this.data.set(at, workspace.data)
    workspace.data = undefined
  }

  /** @returns whether the node has data that was set aside */
  #remove(nodeId: string, order: VolumeOrder): boolean {
    if (order.kind !== 'remove') return false
    const { kind } = order.remove
    const at = this.#key(nodeId, order)
    const workspace = this.workspaces.get(at)
    const aside = `${order.moveId} on ${nodeId}`
    const isInPlace = workspace !== undefined && workspace.data === undefined
    if (kind === Kind.SUPERSEDED || kind === Kind.KEPT_SOURCE) {
      this.#moveAside(nodeId, order)
      return this.setAside.has(aside)
    }
    if (kind === Kind.SOURCE) this.data.delete(at)
    else if ((kind === Kind.PARTIAL || kind === Kind.ROLLBACK) && isInPlace) this.data.delete(at)
    const former = this.setAside.get(aside)
    if (kind === Kind.ROLLBACK && former !== undefined) this.data.set(at, former)
    if (kind === Kind.ROLLBACK || kind === Kind.REPLACED) this.setAside.delete(aside)
    if (kind !== Kind.SOURCE && kind !== Kind.REPLACED) this.workspaces.delete(at)
    return false
  }

  /** All volumes other than the main one have their own separate data, which no task writes to. */
  #key(nodeId: string, { volume }: VolumeOrder): string {
    return volume === '' || volume === 'db-data' ? nodeId : `${volume} on ${nodeId}`
  }
}
