import type { Event, EventFields, StoreTransaction } from '../../../../proto/index.ts'
import { DESCRIPTORS } from '../../../../services/kinds/descriptors.ts'
import { causeText, eventMessage } from '../../../../services/events/event.ts'
import { ownerOf } from '../../owner.ts'
import { timeOf } from '../kinds.ts'
import type { StoreChange } from '../types.ts'
import type { Cause, EventContext } from './causes.ts'
import { emitChangeEvents } from './derive.ts'
import type { EventSubject, EventSink } from './sink.ts'

/** Maximum number of events to retain. */
export const EVENTS_MAX = 5_000

const NO_FIELDS: EventFields = { from: '', to: '', detail: '', summary: '' }

/**
 * The cluster's most recent events. They are derived only from logged transactions, so every member
 * has the same events. They are included in snapshots, so they survive restarts without needing
 * their own log entries.
 */
export class EventRing implements EventSink {
  readonly #max: number
  #events: Event[]
  /**
   * The version of each object's newest retained event. The causes of later events refer to this
   * version.
   */
  readonly #newest = new Map<string, number>()
  /** The store version of the transaction whose events are being recorded. */
  #version = 0
  #position = 0
  #atMs = 0
  #author = ''
  /** Returns the owner of the changed object. Called only for changes that emit events. */
  #owner = (): string => ''
  #isCopy = (_stack: string): boolean => false

  constructor(events: readonly Event[] = [], max = EVENTS_MAX) {
    this.#events = [...events]
    this.#max = max
    for (const { objectId, version } of events) this.#newest.set(objectId, version)
  }

  list(): readonly Event[] {
    return this.#events
  }

  /**
   * @param transaction the transaction as it was logged, so that all members derive the same events
   * @param facts the state after the transaction
   */
  record(
    version: number,
    { author, actions }: Pick<StoreTransaction, 'author' | 'actions'>,
    changes: readonly StoreChange[],
    facts: EventContext,
  ): void {
    this.#version = version
    this.#position = 0
    this.#author = author
    this.#atMs = 0
    for (const action of actions) this.#atMs = Math.max(this.#atMs, timeOf(action))
    this.#isCopy = stack => Boolean(facts.byName('stack', stack)[0]?.clone)
    for (const change of changes) {
      this.#owner = () => ownerOfChange(facts, change)
      emitChangeEvents(change, facts, this)
    }
    if (this.#events.length >= 2 * this.#max) this.#shorten()
  }

  tell(subject: EventSubject, action: string, given?: Partial<EventFields>, cause?: Cause): void {
    const fields = given ? { ...NO_FIELDS, ...given } : NO_FIELDS
    const version = this.#version
    const owner = this.#owner()
    this.#events.push({
      version,
      position: this.#position,
      atMs: this.#atMs,
      kind: subject.kind,
      action,
      objectId: subject.id,
      name: subject.name,
      serviceId: subject.serviceId,
      serviceName: subject.serviceName,
      nodeId: subject.nodeId,
      nodeName: subject.nodeName,
      message: eventMessage(subject.kind, action, fields),
      cause: cause ? causeText(cause.fields) : '',
      causeVersion: cause ? this.#kept(cause.id) : 0,
      author: this.#author,
      askedDriver: subject.askedDriver ?? '',
      owner,
      ...(subject.kind !== 'task' && this.#isCopy(owner) && { ofCopy: true }),
      fields,
      causeFields: cause?.fields ?? null,
    })
    this.#position += 1
    this.#newest.set(subject.id, version)
  }

  removedNodeName(id: string): string {
    // Only the events that a snapshot includes are the same on all members.
    const isAbout = ({ kind, objectId }: Event): boolean => kind === 'node' && objectId === id
    return this.newest().findLast(isAbout)?.name ?? id
  }

  /**
   * Returns the version of the object's most recent event, or 0 if that event is too old to be
   * included in a snapshot.
   */
  #kept(objectId: string): number {
    const version = this.#newest.get(objectId) ?? 0
    const oldest = this.#events[this.#events.length - this.#max]
    return oldest !== undefined && version <= oldest.version ? 0 : version
  }

  /**
   * Returns the most recent events for a snapshot, up to the retention limit. The limit is applied
   * here because members trim their buffers at different times but must write identical snapshots.
   */
  newest(): readonly Event[] {
    return this.#events.slice(-this.#max)
  }

  #shorten(): void {
    this.#events = this.#events.slice(-this.#max)
    this.#newest.clear()
    for (const { objectId, version } of this.#events) this.#newest.set(objectId, version)
  }
}

function ownerOfChange(tx: EventContext, { kind, before, after }: StoreChange): string {
  const object = after ?? before
  return object && DESCRIPTORS[kind].visibility === 'owner' ? ownerOf(tx, kind, object) : ''
}
