// Records each call, with its caller, client type and outcome, before the response is sent. Reads
// and streams are recorded only when they are rejected.
import { isRead } from '../../../proto/grpc.ts'
import { type ServiceName, interceptHandlers } from '../../../proto/handlers.ts'
import type { Caller, HandlersOf, ResponseStream } from '../../../proto/service.ts'
import { toStatusError } from '../../../runtime/errors.ts'
import { CallTrace, startWithTrace } from '../rpc/trace.ts'

export interface AuditCall {
  /** The user's name, or `root` for callers on the local sockets. */
  readonly who: string
  readonly from: string
  readonly via: 'cli' | 'console' | 'docker'
  readonly action: string
  /** The name or ID of the target object, as the caller specified it. */
  readonly object: string
  /** The object's name, if it cannot be looked up in the store. */
  readonly name?: string | undefined
  /** Whether the call is read-only. */
  readonly isRead?: boolean
  readonly isDryRun?: boolean
  /** Returns the command that an exec runs. Called after the API call has finished. */
  readonly command?: () => readonly string[]
  /** The trace of the call, if the call has already run. */
  readonly trace?: CallTrace
}

export interface Audit {
  /**
   * Runs `work` and records its outcome.
   * @param failed returns the outcome to record if the response indicates a failure
   */
  around<T>(
    call: AuditCall,
    work: () => Promise<T>,
    failed?: (response: T) => string | undefined,
  ): Promise<T>
}

/** Records a failed call without waiting for the disk write. */
export function auditRejection(audit: Audit, call: AuditCall, error: unknown): void {
  audit.around(call, () => Promise.reject(error)).catch(() => undefined)
}

/**
 * Describes a manager API call for the audit log, using the request's standard fields such as `id`
 * and `name`.
 */
export function callOf(
  service: ServiceName,
  method: string,
  request: unknown,
  { person, address }: Caller,
): AuditCall {
  const { id, name, network, targets, spec, stack, dryRun } = (request ?? {}) as {
    readonly [field: string]: unknown
    readonly spec?: { readonly annotations?: { readonly name?: unknown } | null } | null
    readonly stack?: { readonly name?: unknown } | null
  }
  const target = Array.isArray(targets) ? targets.join(' ') : ''
  const object = [id, name, spec?.annotations?.name, network, stack?.name, stack, target].find(
    each => typeof each === 'string' && each !== '',
  )
  const path = `/skein.v1.${service}/${method.charAt(0).toUpperCase()}${method.slice(1)}`
  return {
    who: person?.name ?? 'root',
    from: address,
    via: person?.via ?? 'cli',
    action: `${service}.${method}`,
    object: (object as string | undefined) ?? '',
    isRead: isRead(path),
    isDryRun: dryRun === true,
    // The job's spec is recorded without its command, but what the user typed is like an exec.
    ...(method === 'createOneOff' && { command: () => typedCommand(request) }),
  }
}

function typedCommand(request: unknown): readonly string[] {
  const { entrypoint, command } = (request ?? {}) as Readonly<Record<string, unknown>>
  return [entrypoint, command].flat().filter(word => typeof word === 'string')
}

/** Like callOf(), for a method path such as `/skein.v1.Control/GetNode`. */
export function callAt(path: string, request: unknown, caller: Caller): AuditCall {
  const [, service = '', first = '', rest = ''] = /(\w+)\/(\w)(\w*)$/.exec(path) ?? []
  return callOf(service as ServiceName, first.toLowerCase() + rest, request, caller)
}

/**
 * Starts a stream. If the stream is rejected, either immediately or later, the rejection is
 * recorded in the audit log.
 */
export function auditStream(
  audit: Audit,
  call: AuditCall,
  outlet: ResponseStream<unknown>,
  start: (outlet: ResponseStream<unknown>) => void,
): void {
  const trace = new CallTrace()
  const audited = observeEnd(outlet, error =>
    auditRejection(audit, { ...call, isRead: true, trace }, error),
  )
  try {
    startWithTrace(trace, () => start(audited))
  } catch (error) {
    audited.end(toStatusError(error))
  }
}

/** Wraps a stream's output so that `onError` is called before the stream closes with an error. */
export function observeEnd(
  outlet: ResponseStream<unknown>,
  onError: (error: unknown) => void,
): ResponseStream<unknown> {
  return {
    get backlog() {
      return outlet.backlog
    },
    send: message => outlet.send(message),
    end(error) {
      if (error) onError(error)
      outlet.end(error)
    },
    onEnd: listener => outlet.onEnd(listener),
  }
}

/** Adds audit logging to the handlers that serve the CLI, both on a local socket and remotely. */
export function auditedHandlers<K extends ServiceName>(
  service: K,
  handlers: HandlersOf<K>,
  audit: Audit,
): HandlersOf<K> {
  return interceptHandlers(service, () => handlers, {
    unary: ({ key }, request, caller, next) =>
      audit.around(callOf(service, key, request, caller), () => next()),
    stream({ key }, request, outlet, caller, next) {
      if (caller.role !== 'person') return next()
      auditStream(audit, callOf(service, key, request, caller), outlet, to => next(request, to))
    },
  })
}
