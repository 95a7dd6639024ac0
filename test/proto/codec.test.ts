// Goal: the codec accepts and rejects every message in proto/*.proto exactly as protobufjs does.
// Method: compare it with protobufjs reflection on complete and truncated random messages, and on
// unusual encodings.
import { readdirSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import * as fc from 'fast-check'
import protobuf from 'protobufjs'
import t from 'tap'
import { codec, make, type MessageType } from '../../proto/codec.ts'
import { v1 } from '../../proto/index.ts'

const here = resolve(import.meta.dirname, '../../proto')
const files = readdirSync(here).filter(name => name.endsWith('.proto'))
const root = new protobuf.Root().loadSync(files.map(name => join(here, name)))
root.resolveAll()
const types = root.lookup('skein.v1') as protobuf.Namespace
const messages = types.nestedArray.filter(each => each instanceof protobuf.Type)

const PLAIN = { defaults: true, arrays: true, objects: true, oneofs: true, longs: Number }
const scalars: Readonly<Record<string, fc.Arbitrary<unknown>>> = {
  bool: fc.boolean(),
  bytes: fc.uint8Array({ maxLength: 3 }).map(bytes => Buffer.from(bytes)),
  // Protobuf omits zero values, so avoid -0, whose sign would be lost.
  double: fc.double({ noNaN: true }).map(value => value + 0),
  int32: fc.integer(),
  int64: fc.maxSafeInteger(),
  string: fc.string({ unit: 'binary', maxLength: 4 }),
  uint32: fc.nat(0xffffffff),
  uint64: fc.maxSafeNat(),
}

/** Generates an arbitrary message of the given type, with at most one field set in each oneof. */
function drawn(type: protobuf.Type, depth = 0): fc.Arbitrary<Record<string, unknown>> {
  const shape: Record<string, fc.Arbitrary<unknown>> = {}
  for (const field of type.fieldsArray) {
    const { resolvedType, partOf } = field
    if (resolvedType instanceof protobuf.Type && depth > 2) continue
    if (partOf && !partOf.isProto3Optional) continue
    shape[field.name] = value(field, depth)
  }
  const unions = type.oneofsArray.filter(union => !union.isProto3Optional)
  const chosen = unions.map(union =>
    depth > 2
      ? fc.constant({})
      : fc.oneof(...union.fieldsArray.map(f => fc.record({ [f.name]: value(f, depth) }))),
  )
  return fc
    .tuple(fc.record(shape, { requiredKeys: [] }), ...chosen)
    .map(parts => Object.assign({}, ...parts) as Record<string, unknown>)
}

function value(field: protobuf.Field, depth: number): fc.Arbitrary<unknown> {
  const { resolvedType } = field
  const one =
    resolvedType instanceof protobuf.Type
      ? drawn(resolvedType, depth + 1)
      : resolvedType instanceof protobuf.Enum
        ? fc.constantFrom(...Object.values(resolvedType.values))
        : (scalars[field.type] ?? fc.constant(undefined))
  if (field instanceof protobuf.MapField)
    return fc.dictionary(fc.string({ maxLength: 3 }), one, { maxKeys: 2 })
  return field.repeated ? fc.array(one, { maxLength: 2 }) : one
}

function ours(name: string): MessageType {
  return (v1 as unknown as Record<string, MessageType>)[name] as MessageType
}

/** Returns the result of `read`, or undefined if it throws. */
function attempt(read: () => unknown): unknown {
  try {
    return read()
  } catch {
    return undefined
  }
}

/** Whether both decoders return the same message, or both reject the bytes. */
function agree(type: protobuf.Type, bytes: Uint8Array): boolean {
  return isDeepStrictEqual(
    attempt(() => codec(ours(type.name)).decode(bytes)),
    attempt(() => type.toObject(type.decode(bytes), PLAIN)),
  )
}

t.test('decodes every complete or truncated message as protobufjs does', async t => {
  t.ok(messages.length > 200, `${messages.length} messages`)
  for (const type of messages) {
    const own = codec(ours(type.name))
    const cases = fc.property(drawn(type), fc.nat(99), (init, share) => {
      const whole = make(ours(type.name), init as never)
      const bytes = Buffer.from(own.encode(whole))
      const cut = bytes.subarray(0, Math.floor((share * bytes.length) / 100))
      return isDeepStrictEqual(own.decode(bytes), whole) && agree(type, bytes) && agree(type, cut)
    })
    await fc.assert(cases, { numRuns: 4 })
  }
})

t.test('strings of every length are preserved, with or without non-ASCII characters', async t => {
  const tasks = codec(v1.Task)
  const ascii = Array.from({ length: 70 }, (_, length) => 'abcdefg'.repeat(10).slice(0, length))
  const ids = ascii.flatMap(id => [id, `${id}é`, `é${id}`])
  const encoded = ids.map(id => tasks.encode(make(v1.Task, { id })))
  t.strictSame(
    encoded.map(bytes => tasks.decode(bytes).id),
    ids,
  )
  t.strictSame(
    encoded.map(bytes => tasks.decode(new Uint8Array(bytes)).id),
    ids,
  )
})

t.test('a message in two parts is merged', async () => {
  const type = types.lookupType('Task')
  const tasks = codec(v1.Task)
  const bytes = (init: unknown): Uint8Array => tasks.encode(make(v1.Task, init as never))
  const task = drawn(type)
  await fc.assert(
    fc.property(task, task, (a, b) => agree(type, Buffer.concat([bytes(a), bytes(b)]))),
    { numRuns: 20 },
  )
})

t.test('the last field of a oneof takes precedence', async t => {
  const specs = codec(v1.ServiceSpec)
  const global = specs.encode(make(v1.ServiceSpec, { global: {} }))
  const replicated = specs.encode(make(v1.ServiceSpec, { replicated: { replicas: 3 } }))
  const spec = specs.decode(Buffer.concat([replicated, global]))
  t.equal(spec.mode, 'global')
  t.notOk('replicated' in spec)
})

t.test('messages do not share arrays or maps', async t => {
  const [one, other] = [make(v1.Task, {}), make(v1.Task, {})]
  t.not(one.networks, other.networks)
  t.not(one.serviceLabels, other.serviceLabels)
})
