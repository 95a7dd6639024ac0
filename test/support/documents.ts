// One document process for all tests of a test process, because it is slow to start from source.
import { Registry } from 'prom-client'
import { controlOf } from '../../daemon/api/console/bridge.ts'
import { DocumentProcess } from '../../daemon/api/console/documents/process.ts'
import { type DocumentContext, DocumentQueue } from '../../daemon/api/console/documents/queue.ts'
import type { UserCalls } from '../../daemon/api/https/site.ts'
import type { Caller } from '../../proto/service.ts'
import { systemClock } from '../../runtime/clock.ts'

export const documents = new DocumentQueue(new DocumentProcess(systemClock), new Registry())

export function documentContext(calls: UserCalls, caller: Caller): DocumentContext {
  const { signal } = new AbortController()
  return {
    control: controlOf(calls, caller),
    run: documents.runnerFor(''),
    clock: systemClock,
    signal,
  }
}
