import type { Raft, Ready } from '../core/raft.ts'
import { RaftError } from '../errors.ts'
import type { Settings } from '../settings.ts'
import { type Entry, entryBytes, type Message } from '../types.ts'
import { DiskWatch } from './disk-watch.ts'
import type { Leadership } from './leadership.ts'
import type { Loop } from './loop.ts'
import type { OwnSnapshots } from './own-snapshots.ts'
import type { Proposals } from './proposals.ts'
import type { Reads } from './reads.ts'
import type { Reporter } from './reporter.ts'
import type { SnapshotExchange } from './snapshot-exchange.ts'
import type { Writer } from './writer.ts'

/**
 * Maximum number of entries applied per loop iteration, so that heartbeats are still sent while a
 * long log is replayed.
 */
const MAX_APPLY_PER_TURN = 4096
const MAX_APPLY_BYTES_PER_TURN = 4 * 1024 * 1024
/**
 * Maximum time spent applying entries per loop iteration. This matters for state machines that
 * apply each entry slowly.
 */
const MAX_APPLY_MS_PER_TURN = 10
/**
 * Margin for timers that fire early. Without it, work that is almost due would wait for the next
 * tick.
 */
const EARLY_MS = 1

/** The components used in each iteration of the driver loop. */
export interface TurnParts {
  readonly settings: Settings
  readonly raft: Raft
  readonly loop: Loop
  readonly writer: Writer
  readonly leadership: Leadership
  readonly proposals: Proposals
  readonly reads: Reads
  readonly exchange: SnapshotExchange
  readonly snapshots: OwnSnapshots
  readonly reporter: Reporter
}

/**
 * Processes each `Ready` from the core: sends its messages, writes its entries and applies
 * committed entries.
 */
export class Turns {
  readonly #parts: TurnParts
  readonly #disk: DiskWatch
  #lastTickMs: number
  #nextTickMs = 0
  /**
   * True if the next tick is scheduled so far ahead that a loop iteration may need to reschedule it
   * earlier.
   */
  #isLong = false
  /** True once pending calls have been rejected because this member was removed. */
  #isOut = false
  /** The time to which the core's clock has been advanced. */
  #clockMs: number

  constructor(parts: TurnParts) {
    this.#parts = parts
    this.#disk = new DiskWatch(parts.settings.electionTimeoutMs)
    this.#lastTickMs = parts.loop.nowMs
    this.#clockMs = parts.loop.nowMs
  }

  start(): void {
    this.#planTick()
    this.#parts.loop.schedule()
  }

  run(): void {
    const { raft, loop, writer, leadership, proposals, reads, reporter, snapshots } = this.#parts
    this.noteTime()
    proposals.flush()
    reads.poll(loop.nowMs)
    let applied = 0
    let appliedBytes = 0
    const beginMs = loop.nowMs
    for (let ready = raft.ready(); ready !== undefined; ready = raft.ready()) {
      this.transmit(ready.messages)
      writer.push(ready)
      for (const read of ready.reads) reads.answered(read.context, read.index)
      this.#apply(ready.committed)
      applied += ready.committed.length
      for (const entry of ready.committed) appliedBytes += entryBytes(entry)
      if (loop.isStopped()) return
      const isLong = applied > 0 && loop.nowMs - beginMs > MAX_APPLY_MS_PER_TURN
      if (isLong || applied > MAX_APPLY_PER_TURN || appliedBytes > MAX_APPLY_BYTES_PER_TURN) {
        loop.once('turn', 0, () => loop.schedule())
        break
      }
    }
    leadership.leadAlone()
    reads.applied(raft.state.log.applied)
    if (leadership.noteEnd()) this.#giveUp()
    loop.checkWaits()
    if (raft.state.removed && !this.#isOut) this.#leave()
    snapshots.takeWhenDue()
    reporter.check()
    if (this.#isLong && this.#restMs() < this.#nextTickMs - loop.nowMs) this.#planTick()
  }

  /**
   * Advances the lease clock. Called before any read can be served, because the lease may have
   * expired while this process was paused.
   */
  noteTime(): void {
    this.#parts.raft.elapse(this.#sinceClockMs())
  }

  /**
   * Reports a durable write to the core, restores the write's snapshot if it has one, and sends the
   * messages that were waiting for the write.
   */
  written(ready: Ready): void {
    const { settings, raft, loop, snapshots } = this.#parts
    loop.guard(() => {
      this.noteTime()
      raft.written(ready.write)
      if (ready.snapshot !== undefined) {
        const { meta, data } = ready.snapshot
        const startMs = loop.nowMs
        settings.stateMachine.restore(data, meta.index)
        raft.snapshotApplied(meta)
        const seconds = (loop.nowMs - startMs) / 1000
        settings.metrics?.snapshot?.('installed', data.length, seconds)
        settings.log?.info('installed a snapshot', { index: meta.index, bytes: data.length })
        snapshots.release(meta)
      }
      this.transmit(ready.afterWrite)
    })
    loop.schedule()
  }

  /**
   * Sends messages created by the driver. They include the current term, so they are held until
   * that term is durable.
   */
  say(messages: readonly Message[]): void {
    const { raft, loop } = this.#parts
    const free = messages.filter(m => !raft.hold(m))
    this.transmit(free)
    if (free.length < messages.length) loop.schedule()
  }

  transmit(messages: readonly Message[]): void {
    const { settings, loop, exchange } = this.#parts
    if (loop.isStopped() || messages.length === 0) return
    const wire = messages.filter(m => m.type !== 'snapshot')
    for (const m of wire) settings.metrics?.message?.('sent', m.type)
    if (wire.length > 0) settings.send(wire)
    for (const m of messages) if (m.type === 'snapshot') exchange.start(m.to)
  }

  /**
   * Schedules the next tick for when work may next be due. Each tick wakes the process, and these
   * wakeups account for most of an idle member's load.
   */
  #planTick(): void {
    const { settings, loop } = this.#parts
    const restMs = this.#restMs()
    this.#isLong = restMs > 2 * settings.heartbeatMs
    this.#nextTickMs = loop.nowMs + restMs
    loop.once('tick', restMs, () => this.#tickDue())
  }

  /**
   * Returns the time until the next tick is needed. While calls are pending, regular ticks are
   * needed to check their deadlines.
   */
  #restMs(): number {
    const { settings, raft, loop, proposals, reads } = this.#parts
    const isWaiting = proposals.isWaiting || reads.size > 0 || loop.isAwaited
    const restMs = isWaiting ? Math.min(raft.restMs, settings.heartbeatMs) : raft.restMs
    return Math.ceil(restMs) + EARLY_MS
  }

  /**
   * Runs a tick that is due. After a process pause, a follower first reads the messages that
   * arrived in the meantime, so that it does not mistake the pause for an unresponsive leader.
   */
  #tickDue(): void {
    const { settings, raft, loop } = this.#parts
    const isLate = loop.nowMs - this.#nextTickMs > settings.heartbeatMs / 2
    // A leader ticks immediately, because its heartbeats are already late.
    if (isLate && raft.state.role !== 'leader') loop.afterInput(() => this.#tick())
    else this.#tick()
  }

  #tick(): void {
    const { settings, raft, loop, leadership, proposals, reads, exchange } = this.#parts
    const { metrics, electionTimeoutMs } = settings
    const { nowMs } = loop
    const elapsedMs = nowMs - this.#lastTickMs
    this.#lastTickMs = nowMs
    metrics?.tickLag?.(Math.max(0, nowMs - this.#nextTickMs) / 1000)
    // Advance the clock by no more than the time since the leader's last message, and by at most
    // half an election timeout. After a process pause, this lets the member read the messages that
    // arrived in the meantime before it times out.
    const countedMs = Math.min(elapsedMs, leadership.silentMs(), electionTimeoutMs / 2)
    raft.state.patience.expect(settings.expectedSilenceMs?.() ?? 0)
    leadership.tick(countedMs, this.#sinceClockMs())
    // Send the commit index now. Under load, the next append would already include it, but
    // otherwise it needs a separate message.
    raft.tellCommit(raft.state.log.committed)
    const stalledMs = this.#disk.check(raft.state, countedMs)
    if (stalledMs !== undefined) leadership.transferAfterDiskStall(stalledMs)
    proposals.expire(nowMs)
    reads.expire(nowMs)
    exchange.tick(nowMs)
    this.#planTick()
    loop.schedule()
  }

  #sinceClockMs(): number {
    const { nowMs } = this.#parts.loop
    const sinceMs = nowMs - this.#clockMs
    this.#clockMs = nowMs
    return sinceMs
  }

  #apply(entries: readonly Entry[]): void {
    if (entries.length === 0) return
    const { settings, raft, loop, proposals } = this.#parts
    const startMs = loop.nowMs
    const normal = entries.filter(e => e.kind === 'normal')
    const results = normal.length === 0 ? [] : settings.stateMachine.apply(normal)
    const outcome = raft.applied(entries)
    proposals.applied(entries, normal, results, outcome)
    settings.metrics?.applied?.(entries.length, (loop.nowMs - startMs) / 1000)
  }

  /** Rejects a removed member's pending calls, which would never complete. */
  #leave(): void {
    this.#isOut = true
    const { leadership, proposals, reads } = this.#parts
    const unknown = 'this member was removed; the entry may still commit'
    proposals.failAll(() => new RaftError('OutcomeUnknown', unknown))
    reads.failAll(() => leadership.removed())
  }

  /**
   * Rejects uncommitted proposals after leadership is lost, because their outcome now depends on
   * the next leader. Committed proposals still resolve when they are applied.
   */
  #giveUp(): void {
    const { raft, proposals, exchange } = this.#parts
    const { leader, log } = raft.state
    proposals.failAll(
      () =>
        new RaftError('OutcomeUnknown', 'leadership was lost; the entry may still commit', {
          leader,
        }),
      (index, term) => index <= log.committed && log.termAt(index) === term,
    )
    exchange.clear()
  }
}
