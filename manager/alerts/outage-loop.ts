// Runs on every manager, and sends the alerts that cannot be queued because the store accepts no
// writes: a missing leader, a full disk on the leader, and an etcd that rejects writes.
import type { RaftFs } from 'raft-ts/storage'
import { codec, make } from '../../proto/codec.ts'
import {
  type AlertChannel,
  type GetManagerStatusResponse,
  NodeRole,
  v1,
} from '../../proto/index.ts'
import { abortAfter } from '../../runtime/deadline.ts'
import { messageOf } from '../../runtime/errors.ts'
import { Loop, type LoopContext } from '../../runtime/loop.ts'
import { nameOf } from '../../services/kinds/object-names.ts'
import { clusterProblem, writeFinding } from '../../services/status/leader.ts'
import type { ManagerGroupMember } from '../state/group.ts'
import { conditionsOf } from './conditions.ts'
import { type AlertFacts, decide, isOpen } from './decide.ts'
import { receivers } from './loop.ts'
import { leaderlessOutage, type Outage, withoutRefuted } from './outage.ts'
import { type AlertTransport, retryDelayMs, sendMessage } from './send.ts'
import { observe, type Sightings } from './sightings.ts'

const CHECK_MS = 5_000
const FILE = 'outage-alerts'
const SAVED = codec(v1.OutageAlerts)

export interface OutageDeps extends LoopContext {
  readonly nodeId: string
  readonly member: ManagerGroupMember
  readonly alerts: AlertTransport
  readonly fs: RaftFs
  readonly dir: string
  readonly isDiskLow: () => boolean
  readonly groupStatus: () => Promise<GetManagerStatusResponse>
}

export class OutageLoop {
  readonly #deps: OutageDeps
  readonly #loop: Loop
  readonly #unwatch: () => void
  readonly #stopping = new AbortController()
  #sightings: Sightings = new Map()
  /** This manager's own `open` and `queue` for each channel. Undefined until the file is read. */
  #told: readonly AlertChannel[] | undefined
  /** The monotonic time of the next attempt, for the messages whose last attempt failed. */
  #retries = new Map<string, number>()

  constructor(deps: OutageDeps) {
    this.#deps = deps
    this.#loop = new Loop({ ...deps, name: 'outage-alerts', pass: () => this.#pass() })
    this.#unwatch = deps.member.store.watch(({ reset, changes }) => {
      if (reset || changes.some(({ kind, before }) => kind === 'channel' && !before))
        this.#loop.trigger()
    })
    this.#loop.trigger()
  }

  async stop(): Promise<void> {
    this.#unwatch()
    this.#stopping.abort()
    await this.#loop.stop()
    await this.#resolveIfDemoted()
  }

  /** A demotion proves that the store accepts writes, and this loop will not run again. */
  async #resolveIfDemoted(): Promise<void> {
    const {
      member: { store },
      nodeId,
      clock,
      alerts,
      log,
    } = this.#deps
    if (!this.#told?.length) return
    if (store.view(tx => tx.get('node', nodeId))?.spec?.role !== NodeRole.WORKER) return
    const resolve = async ({ id, open, queue }: AlertChannel): Promise<void> => {
      const channel = store.view(tx => tx.get('channel', id))
      const items = [
        ...queue.flatMap(each => each.items).filter(({ state }) => state === 'resolved'),
        ...open.filter(isOpen).flatMap(({ item }) => (item ? { ...item, state: 'resolved' } : [])),
      ]
      if (!channel || items.length === 0) return
      const message = {
        id: `${id}-${nodeId}-${store.version}`,
        timeMs: clock.now(),
        items,
        dropped: 0,
      }
      await abortAfter(clock, CHECK_MS, limit =>
        sendMessage({ store, clock, alerts }, channel, message, limit),
      ).catch((error: unknown) =>
        log.warn('failed to deliver an alert', {
          channel: nameOf(channel),
          error: messageOf(error),
        }),
      )
    }
    const told = this.#told
    this.#told = []
    await Promise.all(told.map(resolve))
  }

  async #pass(): Promise<void> {
    const { store } = this.#deps.member
    if (store.view(receivers).length === 0) {
      this.#sightings = new Map()
      return
    }
    this.#told ??= await this.#load()
    const told = this.#told
    const outage = await this.#outage()
    const facts = this.#observe(outage, told)
    if (this.#stopping.signal.aborted) return
    const retries = this.#retries
    this.#retries = new Map()
    const results = await Promise.all(
      store.view(receivers).map(async stored => {
        const { open = [], queue = [] } = told.find(({ id }) => id === stored.id) ?? {}
        const before = { ...stored, open, queue }
        const valid = outage ? before : withoutRefuted(before, store.events, this.#deps.nodeId)
        const decided = decide(valid, facts, this.#messageId(valid))
        const after = await this.#deliver(decided ?? valid, retries)
        return { after, isChanged: after !== before }
      }),
    )
    this.#loop.triggerIn(CHECK_MS)
    if (!results.some(({ isChanged }) => isChanged)) return
    this.#told = results.map(({ after: { id, open, queue } }) => ({
      ...make(v1.AlertChannel, { id }),
      open,
      queue,
    }))
    await this.#save(this.#told)
  }

  async #outage(): Promise<Outage | undefined> {
    const { member, isDiskLow, groupStatus } = this.#deps
    const canRead = await member.readIndex().then(
      () => true,
      () => false,
    )
    const { leader, oneSuffices, trouble: etcdError = '' } = member.status()
    // With etcd, reads succeed without a leader.
    if (!canRead || (oneSuffices && !leader))
      return this.#stopping.signal.aborted ? undefined : leaderlessOutage(await groupStatus())
    const finding = member.leadership.leader && writeFinding({ diskLow: isDiskLow(), etcdError })
    return finding ? { finding, isSender: true } : undefined
  }

  #observe(outage: Outage | undefined, told: readonly AlertChannel[]): AlertFacts {
    const { member, clock } = this.#deps
    const { id, alertSilences: silences } = member.store.view(tx => tx.cluster())
    const conditions = conditionsOf(outage ? [clusterProblem(id, outage.finding)] : [], [])
    const watched = told.flatMap(({ open }) => open.filter(isOpen).map(({ key }) => key))
    const monotonicMs = clock.monotonic()
    const sightings = observe(this.#sightings, { conditions, watched, monotonicMs })
    this.#sightings = sightings
    const sent = outage?.isSender ? conditions : []
    return { conditions: sent, sightings, changes: [], silences, nowMs: clock.now(), monotonicMs }
  }

  /** Managers that have the same state choose the same ID for their first message about it. */
  #messageId({ id, open }: AlertChannel): string {
    const { member } = this.#deps
    const previousMs = Math.max(0, ...open.flatMap(each => [each.queuedAtMs, each.resolvedAtMs]))
    return `${id}-${member.status().lastTerm}-${member.store.version}-${previousMs}`
  }

  /** Returns the channel without its oldest message, if that was delivered. */
  async #deliver(
    channel: AlertChannel,
    retries: ReadonlyMap<string, number>,
  ): Promise<AlertChannel> {
    const { member, clock, alerts, log } = this.#deps
    const [message, ...queue] = channel.queue
    if (!message) return channel
    let retryAtMs = retries.get(message.id) ?? 0
    try {
      if (retryAtMs <= clock.monotonic()) {
        const deps = { store: member.store, clock, alerts }
        await sendMessage(deps, channel, message, this.#stopping.signal)
        return { ...channel, queue }
      }
    } catch (error) {
      const fields = { channel: nameOf(channel), error: messageOf(error) }
      if (retryAtMs === 0) log.warn('failed to deliver an alert', fields)
      retryAtMs = clock.monotonic() + retryDelayMs(error, retryAtMs === 0 ? 0 : Infinity)
    }
    this.#retries.set(message.id, retryAtMs)
    return channel
  }

  /** The file lets a manager that was restarted or recovered resolve its alerts. */
  async #load(): Promise<readonly AlertChannel[]> {
    const { fs, dir } = this.#deps
    try {
      return SAVED.decode(await fs.readFile(`${dir}/${FILE}`)).channels
    } catch {
      return []
    }
  }

  async #save(channels: readonly AlertChannel[]): Promise<void> {
    const { fs, dir, log } = this.#deps
    try {
      // With etcd, nothing else creates the directory.
      await fs.mkdir(dir)
      const file = await fs.open(`${dir}/${FILE}`, 'create')
      try {
        await file.write(SAVED.encode({ channels }), 0)
        await file.sync()
      } finally {
        await file.close()
      }
      await fs.syncDir(dir)
    } catch (error) {
      log.warn('failed to record an alert on disk', { error: messageOf(error) })
    }
  }
}
