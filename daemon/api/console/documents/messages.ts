// The messages between the daemon and the document process. At most one job is running, and it has
// at most one open query, so messages need no IDs.
import { StatusError, toStatusError } from '../../../../runtime/errors.ts'
import type { PlanQueries } from '../../../../services/compose/deploy/queries.ts'
import type { DocumentJobs } from './jobs.ts'

export interface DocumentJob {
  readonly job: keyof DocumentJobs
  readonly input: unknown
}

/** The result of a job or a query. An error is sent as fields, because cloning it would drop them. */
export type DocumentReply =
  | { readonly value: unknown }
  | { readonly error: Pick<StatusError, 'code' | 'faults' | 'message' | 'reason'> }

export type ToDocumentProcess = DocumentJob | DocumentReply
export type FromDocumentProcess =
  | DocumentReply
  | { readonly query: keyof PlanQueries; readonly input: unknown }
  | { readonly idle: true }

export async function replyOf(work: () => unknown): Promise<DocumentReply> {
  try {
    return { value: await work() }
  } catch (thrown) {
    const { code, faults, message, reason } = toStatusError(thrown)
    return { error: { code, faults, message, reason } }
  }
}

/** @throws StatusError if the reply is an error */
export function replyValue(reply: DocumentReply): unknown {
  if ('value' in reply) return reply.value
  throw new StatusError(reply.error.code, reply.error.message, reply.error)
}
