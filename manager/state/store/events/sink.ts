import type { EventFields } from '../../../../proto/index.ts'
import type { Cause } from './causes.ts'

/** Receives the events. The ring buffer assigns each event its position in the log. */
export interface EventSink {
  tell(subject: EventSubject, action: string, fields?: Partial<EventFields>, cause?: Cause): void
  /** Returns the name of a removed node, or its ID if no event about the node is retained. */
  removedNodeName(id: string): string
}

/** The object that an event refers to. */
export interface EventSubject {
  readonly kind: string
  readonly id: string
  readonly name: string
  readonly serviceId: string
  readonly serviceName: string
  readonly nodeId: string
  readonly nodeName: string
  readonly askedDriver?: string
}

export function subjectOf(kind: string, id: string, name: string): EventSubject {
  return { kind, id, name, serviceId: '', serviceName: '', nodeId: '', nodeName: '' }
}
