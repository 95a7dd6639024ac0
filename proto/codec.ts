import './numbers.ts'
import protobuf from 'protobufjs/minimal.js'
import { ProtoWriter } from './output.ts'
import { encodedParts } from './parts.ts'
import type { Init, Plain } from './plain.ts'

const { Reader } = protobuf
/** All codecs share this buffer, which is safe because messages are written synchronously. */
const output = new ProtoWriter()

/** A generated message type, such as `v1.Task`. It is typed like a protobufjs class. */
export interface MessageType {
  create(properties?: never): unknown
}

/** Metadata about a message type, for code that handles messages generically. */
export interface MessageInfo {
  readonly name: string
  /** For each field that holds a message or a list of messages, the name of the message type. */
  readonly nested: Readonly<Record<string, string>>
}

/** The functions that plain-code.ts generates for a message type. */
interface PlainMessage extends MessageInfo {
  /**
   * Reads the message that ends at offset `end`. If `into` is given, the fields are merged into it.
   */
  read(reader: protobuf.Reader, end: number, into?: unknown): unknown
  write(message: unknown, output: ProtoWriter): void
  complete(init: unknown): unknown
}

/** The plain object type that a message of class `C` decodes to. */
export type PlainOf<C> = C extends {
  create: { (properties: infer S): unknown; (_?: infer _P): unknown }
}
  ? Plain<S>
  : never

/** The input type of `make` for message class `C`. */
export type InitOf<C> = C extends {
  create: { (properties: infer S): unknown; (_?: infer _P): unknown }
}
  ? Init<S>
  : never

/**
 * Converts between wire bytes and immutable plain objects. 64-bit fields are exact up to 2^53-1.
 */
export interface Codec<P> {
  encode(value: P): Buffer
  decode(bytes: Uint8Array): P
  /**
   * Reads fields up to offset `end` and merges them into `into`. It mutates `into`, so that object
   * must not be shared.
   */
  merge(reader: protobuf.Reader, end: number, into: P): void
}

/**
 * Returns the codec of a message, such as `codec(v1.Task)`. decode() throws protobufjs'
 * RangeError or Error on malformed bytes.
 */
export function codec<C extends MessageType>(type: C): Codec<PlainOf<C>> {
  const plain = plainOf(type)
  const write = (value: unknown): Buffer => output.take(into => plain.write(value, into))
  return {
    encode: value => encodedParts(value, write) ?? write(value),
    decode(bytes) {
      const reader = Reader.create(bytes)
      return plain.read(reader, reader.len) as PlainOf<C>
    },
    merge(reader, end, into) {
      plain.read(reader, end, into)
    },
  }
}

/**
 * Builds a message with default values filled in: `make(v1.Task, { id })` has every field that
 * decode() would return.
 */
export function make<C extends MessageType>(type: C, init: InitOf<C>): PlainOf<C> {
  return plainOf(type).complete(init) as PlainOf<C>
}

export function infoOf(type: MessageType): MessageInfo {
  return plainOf(type)
}

function plainOf(type: MessageType): PlainMessage {
  // Loading node:assert would slow down every command.
  if (!('nested' in type)) throw new Error('the type is not generated from proto/*.proto')
  return type as unknown as PlainMessage
}
