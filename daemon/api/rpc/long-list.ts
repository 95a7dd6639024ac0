// Encodes and decodes long list responses in slices. Otherwise, a list of thousands of services
// would block the event loop long enough for Raft heartbeats to time out.
import type { MethodDefinition } from '@grpc/grpc-js'
import protobuf from 'protobufjs/minimal.js'
import { type Clock, yieldToEventLoop } from '../../../runtime/clock.ts'
import { mapInSlices } from '../../../runtime/pace.ts'
import { chunks } from '../../../runtime/collections.ts'

/** Lists of up to this many items are encoded in one step. */
const SHORT = 100
/** Number of list items that are encoded in one batch. */
const SLICE = 10
/** Messages larger than this are decoded in slices of about this size. */
const SLICE_BYTES = 32 * 1024

/** A response that has already been serialized to protobuf. */
export class EncodedResponse {
  readonly bytes: Buffer

  constructor(bytes: Buffer) {
    this.bytes = bytes
  }
}

type Serialize = MethodDefinition<unknown, unknown>['responseSerialize']
type Deserialize = MethodDefinition<unknown, unknown>['responseDeserialize']

/**
 * If the response contains a long list, returns a promise of its encoded form. Returns any other
 * response unchanged.
 */
export function encodeLongList(serialize: Serialize, response: unknown, clock: Clock): unknown {
  if (response instanceof EncodedResponse) return response
  const fields = Object.entries(response ?? {}) as readonly (readonly [string, unknown])[]
  const long = fields.find(([, value]) => Array.isArray(value) && value.length > SHORT)
  if (long === undefined) return response
  const [field, list] = long as readonly [string, readonly unknown[]]
  const others = serialize({ ...(response as object), [field]: [] })
  return encoded(others, [...chunks(list, SLICE)], slice => serialize({ [field]: slice }), clock)
}

/**
 * Encodes each slice separately. Concatenated protobuf messages decode as a single message whose
 * repeated fields contain all of the items.
 */
async function encoded(
  others: Buffer,
  slices: readonly (readonly unknown[])[],
  serialize: Serialize,
  clock: Clock,
): Promise<EncodedResponse> {
  const bytes = Buffer.concat([others, ...(await mapInSlices(clock, slices, serialize))])
  // Yield to the event loop before returning, because grpc-js will then make another copy of the
  // bytes.
  await yieldToEventLoop(clock)
  return new EncodedResponse(bytes)
}

/** Wraps a serializer so that it passes already encoded responses through unchanged. */
export function skipIfEncoded(serialize: Serialize): Serialize {
  return response => (response instanceof EncodedResponse ? response.bytes : serialize(response))
}

/**
 * Decodes a response from another manager.
 * @throws Error if the response is malformed
 */
export async function decodeLongList(
  deserialize: Deserialize,
  bytes: Buffer,
  clock: Clock,
): Promise<unknown> {
  if (bytes.length <= SLICE_BYTES) return deserialize(bytes)
  const { slices, others } = sliced(bytes)
  const response = deserialize(others) as Record<string, unknown>
  const parts = await mapInSlices(clock, slices, slice => deserialize(slice) as typeof response)
  const field = Object.keys(response).find(key => isFilled(parts[0]?.[key]))
  // The largest field is a single object rather than a list, so it cannot be decoded in slices.
  if (field === undefined) return deserialize(bytes)
  return { ...response, [field]: parts.flatMap(part => part[field]) }
}

const isFilled = (value: unknown): boolean => Array.isArray(value) && value.length > 0

/**
 * Splits an encoded message into several parts: slices of its largest field, each containing only
 * whole items, and one part that holds all other fields. Each part is a valid message of the same
 * type.
 */
function sliced(bytes: Buffer): { readonly slices: readonly Buffer[]; readonly others: Buffer } {
  const fields = new Map<number, { length: number; readonly items: Buffer[] }>()
  const reader = protobuf.Reader.create(bytes)
  while (reader.pos < bytes.length) {
    const start = reader.pos
    const tag = reader.uint32()
    reader.skipType(tag & 7)
    const field = fields.getOrInsertComputed(tag >>> 3, () => ({ length: 0, items: [] }))
    field.items.push(bytes.subarray(start, reader.pos))
    field.length += reader.pos - start
  }
  const [largest, ...others] = [...fields.values()].toSorted((a, b) => b.length - a.length)
  const slices: Buffer[] = []
  let slice: Buffer[] = []
  let length = 0
  for (const item of largest?.items ?? []) {
    slice.push(item)
    length += item.length
    if (length < SLICE_BYTES) continue
    slices.push(Buffer.concat(slice))
    slice = []
    length = 0
  }
  return {
    slices: [...slices, Buffer.concat(slice)],
    others: Buffer.concat(others.flatMap(({ items }) => items)),
  }
}
