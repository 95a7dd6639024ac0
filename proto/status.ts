// Serializes a StatusError, either in the trailers of a gRPC call or in the last frame of a stream.
import {
  type ErrorDetails,
  type FieldViolation,
  type Reason,
  REASONS,
  StatusError,
  codeFromGrpc,
  grpcCode,
  toStatusError,
} from '../runtime/errors.ts'
import type { StreamFrame } from './index.ts'

export const LEADER = 'skein-leader'
const REASON = 'skein-reason'
const FAULTS = 'skein-faults'

/**
 * gRPC peers limit the size of trailers. If the list of field errors exceeds this length, it is
 * omitted; the errors still appear in the error message.
 */
const FAULTS_MAX_CHARACTERS = 8_000

/** Encodes an error's details as gRPC trailers. */
export function trailersOf({ reason, leader, faults }: ErrorDetails): Record<string, string> {
  const encoded = faults && Buffer.from(JSON.stringify(faults)).toString('base64')
  return {
    ...(reason && { [REASON]: reason }),
    ...(leader && { [LEADER]: leader }),
    ...(encoded && encoded.length <= FAULTS_MAX_CHARACTERS && { [FAULTS]: encoded }),
  }
}

/**
 * Decodes the error details from the trailers of a failed call. Unknown and malformed values are
 * ignored.
 */
export function factsOf(trailer: (key: string) => string | undefined): ErrorDetails {
  return {
    // A manager that knows of no leader sends an empty leader address when it closes a stream.
    leader: trailer(LEADER) || undefined,
    reason: knownReason(trailer(REASON)),
    faults: decodeFaults(trailer(FAULTS) ?? ''),
  }
}

function decodeFaults(encoded: string): readonly FieldViolation[] | undefined {
  try {
    const list = JSON.parse(Buffer.from(encoded, 'base64').toString()) as readonly FieldViolation[]
    const parts = list.flatMap(({ object, field, problem }) => [object, field, problem])
    return parts.every(part => typeof part === 'string') ? list : undefined
  } catch {
    return undefined
  }
}

function knownReason(name: string | undefined): Reason | undefined {
  return REASONS.find(known => known === name)
}

type ErrorFrame = Pick<StreamFrame, 'end' | 'error' | 'errorCode' | 'errorReason'>

/** Builds the frame that closes a stream with an error. */
export function errorFrame(thrown: unknown): ErrorFrame {
  const { message, code, reason = '' } = toStatusError(thrown)
  return { end: true, error: message, errorCode: grpcCode(code), errorReason: reason }
}

/** Converts a frame with a non-empty `error` field to a StatusError. */
export function frameError({ error, errorCode, errorReason }: ErrorFrame): StatusError {
  return new StatusError(codeFromGrpc(errorCode), error, { reason: knownReason(errorReason) })
}
