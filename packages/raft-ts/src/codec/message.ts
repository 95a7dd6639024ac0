// Message format: one byte for the version, the cluster ID (in version 2), one byte for the type,
// then the fields in a fixed order. Both the sender and the receiver check sizes, so a transport
// need not interpret the bytes.
import { RaftError } from '../errors.ts'
import type { ForwardRefusal, Message } from '../types.ts'
import { ByteReader, ByteWriter, joined, malformed } from './bytes.ts'
import { readEntries, writeEntries } from './entries.ts'
import { readSnapshotMeta, writeSnapshotMeta } from './entry.ts'

const VERSION = 1
const VERSION_WITH_CLUSTER = 2

/** Maximum size of an encoded message. Appends and snapshot chunks are much smaller. */
export const MAX_MESSAGE_BYTES = 64 * 1024 * 1024

const TYPES = [
  'vote',
  'voteResponse',
  'preVote',
  'preVoteResponse',
  'append',
  'appendResponse',
  'heartbeat',
  'heartbeatResponse',
  'snapshot',
  'snapshotChunk',
  'snapshotChunkResponse',
  'timeoutNow',
  'readIndex',
  'readIndexResponse',
  'removed',
  'forward',
  'forwardResponse',
] as const satisfies readonly Message['type'][]

const FORWARD_REFUSALS: readonly ForwardRefusal[] = [
  'none',
  'notLeader',
  'transferring',
  'full',
  'pending',
  'tooLarge',
  'stranger',
  'off',
]

/**
 * Encodes a message.
 * @param clusterId non-empty ID to include, so that members of other clusters reject the message
 * @throws RaftError `TooLarge` above `MAX_MESSAGE_BYTES`, or `Refused` if a number is not an
 * unsigned integer below 2^53
 */
export function encodeMessage(message: Message, clusterId?: string): Uint8Array {
  return joined(encodeMessageParts(message, clusterId))
}

/**
 * Encodes a message as a list of consecutive parts. The part that holds an append's entries is
 * shared with other appends and the log, so it must not be modified.
 */
export function encodeMessageParts(message: Message, clusterId?: string): readonly Uint8Array[] {
  const writer = new ByteWriter()
  writer.byte(clusterId === undefined ? VERSION : VERSION_WITH_CLUSTER)
  if (clusterId !== undefined) writer.string(clusterId)
  writer.byte(TYPES.indexOf(message.type))
  writer.uint(message.from)
  writer.uint(message.to)
  writer.uint(message.term)
  writeBody(writer, message)
  if (writer.length > MAX_MESSAGE_BYTES)
    throw new RaftError(
      'TooLarge',
      `raft ${message.type} message of ${writer.length} bytes exceeds the limit of ${MAX_MESSAGE_BYTES} bytes`,
    )
  return writer.finishParts()
}

/**
 * Decodes the output of `encodeMessage`.
 * @param clusterId if given, the message must contain the same ID
 * @param isOurs true if `bytes` is never modified again, so that appended entries may be views into
 * it
 * @throws RaftError `Corrupt` for an invalid encoding, `TooLarge` above the size limit, or
 * `Refused` if the cluster ID is missing or different
 */
export function decodeMessage(bytes: Uint8Array, clusterId?: string, isOurs = false): Message {
  if (bytes.length > MAX_MESSAGE_BYTES)
    throw new RaftError(
      'TooLarge',
      `raft message of ${bytes.length} bytes exceeds the limit of ${MAX_MESSAGE_BYTES} bytes`,
    )
  const reader = new ByteReader(bytes)
  const version = reader.byte()
  if (version !== VERSION && version !== VERSION_WITH_CLUSTER)
    throw malformed(
      `unsupported message version ${version} (supported: ${VERSION} and ${VERSION_WITH_CLUSTER}); run the same release on both members`,
    )
  checkCluster(version === VERSION_WITH_CLUSTER ? reader.string() : undefined, clusterId)
  const type = TYPES[reader.byte()]
  if (type === undefined) throw malformed('unknown message type')
  const envelope = { from: reader.uint(), to: reader.uint(), term: reader.uint() }
  const message = readBody(reader, type, envelope, isOurs)
  reader.end()
  return message
}

function checkCluster(named: string | undefined, own: string | undefined): void {
  if (own === undefined || named === own) return
  throw new RaftError(
    'Refused',
    `cluster ID mismatch (local: ${own}, message: ${named ?? 'none'}); remove the sender from one of the two clusters`,
  )
}

function writeBody(writer: ByteWriter, m: Message): void {
  switch (m.type) {
    case 'vote':
    case 'preVote':
      writer.uint(m.lastIndex)
      writer.uint(m.lastTerm)
      writer.byte(m.transfer ? 1 : 0)
      writer.uint(m.commit)
      writer.uint(m.commitTerm)
      return
    case 'voteResponse':
    case 'preVoteResponse':
      writer.byte(m.reject ? 1 : 0)
      writer.uint(m.commit)
      writer.uint(m.commitTerm)
      return
    case 'append':
      writer.uint(m.prevIndex)
      writer.uint(m.prevTerm)
      writer.uint(m.commit)
      writeEntries(writer, m.entries)
      return
    case 'appendResponse':
      writer.uint(m.index)
      writer.byte(m.reject ? 1 : 0)
      writer.uint(m.hintIndex)
      writer.uint(m.hintTerm)
      return
    case 'heartbeat':
      writer.uint(m.commit)
      writer.uint(m.round)
      return
    case 'heartbeatResponse':
      writer.uint(m.round)
      return
    case 'snapshot':
      writeSnapshotMeta(writer, m.snapshot.meta)
      writer.bytes(m.snapshot.data)
      return
    case 'snapshotChunk':
      writer.uint(m.index)
      writer.uint(m.offset)
      writer.uint(m.total)
      writer.bytes(m.data)
      writer.bytes(m.hash ?? new Uint8Array(0))
      return
    case 'snapshotChunkResponse':
      writer.uint(m.index)
      writer.uint(m.offset)
      return
    case 'readIndex':
      writer.uint(m.context)
      return
    case 'readIndexResponse':
      writer.uint(m.context)
      writer.uint(m.index)
      return
    case 'forward':
      writer.uint(m.id)
      writer.uint(m.proposals.length)
      for (const data of m.proposals) writer.bytes(data)
      return
    case 'forwardResponse':
      writer.uint(m.id)
      writer.uint(m.first)
      writer.uint(m.count)
      writer.uint(m.index)
      writer.byte(FORWARD_REFUSALS.indexOf(m.refused))
      return
    case 'timeoutNow':
    case 'removed':
      return
  }
}

function readBody(
  reader: ByteReader,
  type: Message['type'],
  envelope: { from: number; to: number; term: number },
  isOurs: boolean,
): Message {
  switch (type) {
    case 'vote':
    case 'preVote':
      return {
        type,
        ...envelope,
        lastIndex: reader.uint(),
        lastTerm: reader.uint(),
        transfer: reader.bool(),
        commit: reader.uint(),
        commitTerm: reader.uint(),
      }
    case 'voteResponse':
    case 'preVoteResponse':
      return {
        type,
        ...envelope,
        reject: reader.bool(),
        commit: reader.uint(),
        commitTerm: reader.uint(),
      }
    case 'append': {
      const prevIndex = reader.uint()
      const prevTerm = reader.uint()
      const commit = reader.uint()
      const entries = readEntries(reader, isOurs)
      let index = prevIndex
      for (const entry of entries)
        if (entry.index !== ++index) throw malformed('entry indexes are not consecutive')
      return { type, ...envelope, prevIndex, prevTerm, commit, entries }
    }
    case 'appendResponse':
      return {
        type,
        ...envelope,
        index: reader.uint(),
        reject: reader.bool(),
        hintIndex: reader.uint(),
        hintTerm: reader.uint(),
      }
    case 'heartbeat':
      return { type, ...envelope, commit: reader.uint(), round: reader.uint() }
    case 'heartbeatResponse':
      return { type, ...envelope, round: reader.uint() }
    case 'snapshot':
      return {
        type,
        ...envelope,
        snapshot: { meta: readSnapshotMeta(reader), data: reader.bytes() },
      }
    case 'snapshotChunk': {
      const chunk = {
        index: reader.uint(),
        offset: reader.uint(),
        total: reader.uint(),
        data: reader.bytes(),
      }
      const hash = reader.bytes()
      return { type, ...envelope, ...chunk, ...(hash.length > 0 && { hash }) }
    }
    case 'snapshotChunkResponse':
      return { type, ...envelope, index: reader.uint(), offset: reader.uint() }
    case 'readIndex':
      return { type, ...envelope, context: reader.uint() }
    case 'readIndexResponse':
      return { type, ...envelope, context: reader.uint(), index: reader.uint() }
    case 'forward': {
      const id = reader.uint()
      const proposals = Array.from({ length: reader.count(1) }, () => reader.bytes())
      return { type, ...envelope, id, proposals }
    }
    case 'forwardResponse': {
      const [id, first, count, index] = [reader.uint(), reader.uint(), reader.uint(), reader.uint()]
      const refused = FORWARD_REFUSALS[reader.byte()]
      if (refused === undefined)
        throw malformed('unknown rejection reason for a forwarded proposal')
      return { type, ...envelope, id, first, count, index, refused }
    }
    case 'timeoutNow':
    case 'removed':
      return { type, ...envelope }
  }
}
