// The document process, which parses and renders users' documents for the console. The daemon
// starts it (api/console/documents/process.ts), and it exits when the daemon disconnects.
import type { PlanQueries } from '../services/compose/deploy/queries.ts'
import { DOCUMENT_JOBS } from './api/console/documents/jobs.ts'
import {
  type DocumentReply,
  type FromDocumentProcess,
  type ToDocumentProcess,
  replyOf,
  replyValue,
} from './api/console/documents/messages.ts'

const IDLE_MS = 60_000

const send = (message: FromDocumentProcess): void => void process.send?.(message)
// The daemon stops an idle process, because only the daemon knows whether a job is on its way.
const idle = setInterval(() => send({ idle: true }), IDLE_MS)
let onReply: ((reply: DocumentReply) => void) | undefined

async function runQuery<T>(query: keyof PlanQueries, input: unknown): Promise<T> {
  send({ query, input })
  return replyValue(await new Promise(resolve => (onReply = resolve))) as T
}

const queries: PlanQueries = {
  objects: input => runQuery('objects', input),
  locatePaths: input => runQuery('locatePaths', input),
  planPromotion: input => runQuery('planPromotion', input),
}

process.on('disconnect', () => process.exit())
process.on('message', (message: ToDocumentProcess) => {
  if (!('job' in message)) return onReply?.(message)
  idle.refresh()
  replyOf(() => DOCUMENT_JOBS[message.job](message.input as never, queries))
    .then(send)
    .catch(() => process.exit(1))
})
