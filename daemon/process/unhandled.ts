import type { Counter, Registry } from 'prom-client'
import { logBackgroundFailure } from '../../runtime/detach.ts'
import type { Log } from '../../runtime/log.ts'
import { instruments } from '../../runtime/instruments.ts'

/**
 * Keeps the daemon running after an unhandled promise rejection. Such a rejection is always a bug,
 * so it is logged with its stack trace and counted in a metric.
 */
export function surviveUnhandledRejections(log: Log, registry: Registry): void {
  const rejections = unhandledRejections(registry)
  process.on('unhandledRejection', error => {
    rejections.inc()
    logBackgroundFailure(log, 'unhandled rejection', error)
  })
}

export function unhandledRejections(registry: Registry): Counter {
  const help = 'Unhandled promise rejections; the stack traces are in the log'
  return instruments(registry).counter('skein_unhandled_rejections_total', help)
}
