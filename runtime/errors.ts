// Defines the class for user-facing errors, which uses gRPC's status code names. A single table
// maps these codes to gRPC and HTTP status numbers.

interface Mapping {
  readonly grpc: number
  readonly http: number
}

const CODES = {
  Cancelled: { grpc: 1, http: 499 },
  Unknown: { grpc: 2, http: 500 },
  InvalidArgument: { grpc: 3, http: 400 },
  DeadlineExceeded: { grpc: 4, http: 504 },
  NotFound: { grpc: 5, http: 404 },
  AlreadyExists: { grpc: 6, http: 409 },
  PermissionDenied: { grpc: 7, http: 403 },
  ResourceExhausted: { grpc: 8, http: 429 },
  FailedPrecondition: { grpc: 9, http: 400 },
  /**
   * The version is stale, or leadership was lost during a write. The caller should read again and
   * retry.
   */
  Aborted: { grpc: 10, http: 500 },
  OutOfRange: { grpc: 11, http: 400 },
  Unimplemented: { grpc: 12, http: 501 },
  Internal: { grpc: 13, http: 500 },
  /** There is no leader, or there is no connection. The caller should retry. */
  Unavailable: { grpc: 14, http: 503 },
  DataLoss: { grpc: 15, http: 500 },
  Unauthenticated: { grpc: 16, http: 401 },
} as const satisfies Record<string, Mapping>

export type Code = keyof typeof CODES

/** The values of the `reason` label in the task failure metric. */
export const TASK_FAILURES = [
  'exit',
  'oom',
  'unhealthy',
  'image',
  'create',
  'start',
  'mount',
  'network',
  'port',
] as const

/**
 * Machine-readable reasons for errors and task failures. Code should check these rather than
 * messages, which may change.
 */
export const REASONS = [
  'busy',
  'clone',
  'data-missing',
  'data-moved',
  'content-unavailable',
  'engine-down',
  'holder-unreachable',
  'repository-damaged',
  'name-taken',
  'needs-force',
  'needs-work',
  'awaiting-peers',
  'awaiting-secrets',
  'awaiting-writer',
  'no-leader',
  'not-down',
  'not-locked',
  'stale-plan',
  'stale-version',
  ...TASK_FAILURES,
  'in-use',
  'other-platform',
  'rate-limited',
  'awaiting-port',
  'not-listening',
  'node-memory',
] as const
export type Reason = (typeof REASONS)[number]

/**
 * A structured description of one problem with an object, so that a client can locate it in a
 * compose file.
 */
export interface FieldViolation {
  /**
   * The object's kind and name, such as `service web`. Empty if the problem does not concern a
   * single object.
   */
  readonly object: string
  /**
   * The field's path in the spec, such as `task.container.user`. Empty if the problem concerns the
   * whole object.
   */
  readonly field: string
  readonly problem: string
}

/** The machine-readable details of an error. proto/status.ts serializes them for gRPC. */
export interface ErrorDetails {
  readonly faults?: readonly FieldViolation[] | undefined
  readonly reason?: Reason | undefined
  /**
   * The leader's host:port. Set when a manager rejects a request because that manager is not the
   * leader.
   */
  readonly leader?: string | undefined
  /** How long a retry is certain to fail. It is not sent to other processes. */
  readonly retryInMs?: number | undefined
}

/**
 * An error with a gRPC status code. Its message should say what failed, where, and how to fix it.
 */
export class StatusError extends Error {
  override readonly name = 'StatusError'
  readonly code: Code
  readonly reason: Reason | undefined
  readonly leader: string | undefined
  readonly retryInMs: number | undefined
  readonly faults: readonly FieldViolation[] | undefined

  constructor(code: Code, message: string, options: ErrorOptions & ErrorDetails = {}) {
    super(message, options)
    this.code = code
    this.reason = options.reason
    this.leader = options.leader
    this.retryInMs = options.retryInMs
    this.faults = options.faults
  }

  /** Returns a copy of this error with a different message. */
  withMessage(message: string): StatusError {
    const { code, reason, leader, faults, retryInMs } = this
    return new StatusError(code, message, { cause: this, reason, leader, faults, retryInMs })
  }
}

/** Returns the error for a request that changed nothing, because it reached no usable leader. */
export function leaderUnavailable(message: string, options: ErrorOptions = {}): StatusError {
  return new StatusError('Unavailable', message, { ...options, reason: 'no-leader' })
}

/** Formats a field validation error, for example as `service web: task.container.user: …`. */
export function faultText({ object, field, problem }: FieldViolation): string {
  return [object, field, problem].filter(part => part !== '').join(': ')
}

/** Creates an error about `object`, such as `service web`, or about one of its fields. */
export function objectError(code: Code, object: string, problem: string, field = ''): StatusError {
  const fault = { object, field, problem }
  return new StatusError(code, faultText(fault), { faults: [fault] })
}

/**
 * Returns the problems listed in an error. If it lists none, returns its message as a single
 * problem without an object.
 */
export function faultsOf({ faults, message }: StatusError): readonly FieldViolation[] {
  return faults ?? [{ object: '', field: '', problem: message }]
}

/** Returns a `catch` handler that rethrows the error, adding `reason` if it has none. */
export function failAs(reason: Reason): (thrown: unknown) => never {
  return thrown => {
    const error = toStatusError(thrown)
    throw error.reason
      ? error
      : new StatusError(error.code, error.message, { cause: thrown, reason })
  }
}

/** Returns a `catch` handler that ignores errors with one of `codes` and rethrows all others. */
export function ignoreCodes(...codes: readonly Code[]): (thrown: unknown) => undefined {
  return thrown => {
    if (hasCode(thrown, ...codes)) return undefined
    throw thrown
  }
}

/** Returns the gRPC status number for a code, such as 5 for NotFound. */
export function grpcCode(code: Code): number {
  return CODES[code].grpc
}

/** Returns the HTTP status that Docker Engine uses for a code, such as 409 for AlreadyExists. */
export function httpStatus(code: Code): number {
  return CODES[code].http
}

/** Returns the code for a gRPC status number, or Unknown if the number is not recognized. */
export function codeFromGrpc(status: number): Code {
  for (const [code, mapping] of Object.entries(CODES))
    if (mapping.grpc === status) return code as Code
  return 'Unknown'
}

/**
 * Converts any thrown value to a StatusError. Values that are not already a StatusError get the
 * code Internal and keep their message.
 */
export function toStatusError(thrown: unknown): StatusError {
  if (thrown instanceof StatusError) return thrown
  return new StatusError('Internal', messageOf(thrown), { cause: thrown })
}

/** Returns the error message for any thrown value. */
export function messageOf(thrown: unknown): string {
  return thrown instanceof Error ? thrown.message : String(thrown)
}

/** Whether `thrown` is a StatusError with one of `codes`. */
export function hasCode(thrown: unknown, ...codes: readonly Code[]): thrown is StatusError {
  return thrown instanceof StatusError && codes.includes(thrown.code)
}

/** Creates the error for a valid request that is not allowed in the cluster's current state. */
export function failedPrecondition(message: string): StatusError {
  return new StatusError('FailedPrecondition', message)
}
