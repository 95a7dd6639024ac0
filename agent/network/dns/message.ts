import * as packet from 'dns-packet'
import { ipv6ToNumber, isIpv6Text } from '../../../services/net/ipv6.ts'
import type { DnsAnswer, DnsQuestion } from './answer.ts'
import type { SrvRecord } from './srv.ts'

// Encodes and decodes DNS messages (RFC 1035). The only supported EDNS(0) feature is the UDP
// payload size (RFC 6891).

/** Time to live in seconds. It is short because tasks' addresses are short-lived. */
export const TTL_S = 5
const CLASSIC_BYTES = 512
/** Maximum UDP response size. It is below the overlay MTU, so responses are never fragmented. */
const MAX_DATAGRAM_BYTES = 1_232
/**
 * Response codes other than NOERROR. `forward` maps to SERVFAIL because a `forward` answer is
 * encoded only if no upstream server responded.
 */
const RCODE: Partial<Record<DnsAnswer['kind'], number>> = {
  forward: 2,
  servfail: 2,
  nxdomain: 3,
  refused: 5,
}

export interface DnsQuery {
  readonly id: number
  readonly recursionDesired: boolean
  readonly question: DnsQuestion
  /** Whether the DNS class is `IN` (Internet). */
  readonly internet: boolean
  /** Whether the client supports EDNS. */
  readonly edns: boolean
  /** Largest datagram that the client accepts. */
  readonly datagramBytes: number
}

/**
 * @returns undefined if the message must be ignored: it is malformed, is a response, or does not
 * have exactly one question
 */
export function parseQuery(message: Uint8Array): DnsQuery | undefined {
  try {
    if (!isPlausible(message)) return undefined
    const decoded = packet.decode(Buffer.from(message))
    const [question, ...more] = decoded.questions ?? []
    if (decoded.flag_qr || decoded.type !== 'query' || question === undefined || more.length > 0)
      return undefined
    // Check the opcode directly, because dns-packet reports the type 'query' even for opcodes other
    // than QUERY (RFC 1035 4.1.1).
    if (((message[2] ?? 0) & 0x78) !== 0) return undefined
    const opt = decoded.additionals?.find(record => record.type === 'OPT')
    const offered = opt?.type === 'OPT' ? opt.udpPayloadSize : CLASSIC_BYTES
    return {
      id: decoded.id ?? 0,
      recursionDesired: decoded.flag_rd,
      question: { name: question.name, type: question.type },
      internet: question.class === 'IN' || question.class === undefined,
      edns: opt !== undefined,
      datagramBytes: Math.min(MAX_DATAGRAM_BYTES, Math.max(CLASSIC_BYTES, offered)),
    }
  } catch {
    return undefined
  }
}

const HEADER_BYTES = 12
/**
 * Maximum number of additional records in a query. It leaves room for an OPT record and for
 * signature records, which are ignored.
 */
const MAX_ADDITIONALS = 4

/**
 * Checks the record counts in the header before decoding, because the decoder allocates memory
 * based on them. A query must have one question and at most a few additional records.
 */
function isPlausible(message: Uint8Array): boolean {
  if (message.length < HEADER_BYTES) return false
  const counts = Buffer.from(message.buffer, message.byteOffset, HEADER_BYTES)
  const [questions, answers, authorities, additionals] = [4, 6, 8, 10].map(at =>
    counts.readUInt16BE(at),
  )
  const others = (answers ?? 0) + (authorities ?? 0)
  return questions === 1 && others === 0 && (additionals ?? 0) <= MAX_ADDITIONALS
}

/**
 * @param limitBytes maximum message size. Addresses that do not fit are omitted and the message is
 * marked as truncated. The client can then retry over TCP or use the addresses that it received.
 */
export function encodeAnswer(query: DnsQuery, answer: DnsAnswer, limitBytes: number): Uint8Array {
  const { name } = query.question
  const flags = flagsOf(query, answer)
  if (answer.kind === 'srv') return encodeSrv(query, answer.records, limitBytes)
  const head = encodeHead(
    query,
    flags,
    answer.kind === 'pointer'
      ? [{ type: 'PTR', name, class: 'IN', ttl: TTL_S, data: answer.name }]
      : [],
  )
  const opt = query.edns ? OPT : NOTHING
  const all = answer.kind === 'addresses' ? answer.addresses : []
  const recordBytes = addressRecord(all[0] ?? '0.0.0.0').length
  const room = Math.floor((limitBytes - head.length - opt.length) / recordBytes)
  const fitting = all.slice(0, Math.max(0, room))
  const message = Buffer.concat([head, ...fitting.map(addressRecord), opt])
  if (fitting.length < all.length)
    message.writeUInt16BE(message.readUInt16BE(2) | packet.TRUNCATED_RESPONSE, 2)
  if (fitting.length > 0) message.writeUInt16BE(fitting.length, 6)
  message.writeUInt16BE(query.edns ? 1 : 0, 10)
  return message
}

function encodeHead(query: DnsQuery, flags: number, answers: readonly packet.Answer[]): Buffer {
  const { name, type } = query.question
  return packet.encode({
    type: 'response',
    id: query.id,
    flags,
    questions: [{ name, type: type as packet.RecordType, class: 'IN' }],
    answers: [...answers],
  })
}

/** Encodes as many of the SRV records as fit. */
function encodeSrv(query: DnsQuery, records: readonly SrvRecord[], limitBytes: number): Uint8Array {
  const opt = query.edns ? OPT : NOTHING
  const flags = flagsOf(query, { kind: 'srv', records })
  const answers = records.map(({ target, port }): packet.Answer => {
    const data = { target, port, priority: 0, weight: 1 }
    return { type: 'SRV', name: query.question.name, class: 'IN', ttl: TTL_S, data }
  })
  const encoded = (count: number): Buffer => {
    const cut = count < answers.length ? packet.TRUNCATED_RESPONSE : 0
    return encodeHead(query, flags | cut, answers.slice(0, count))
  }
  const fits = (count: number): boolean => encoded(count).length + opt.length <= limitBytes
  let [most, tooMany] = [0, answers.length + 1]
  while (tooMany - most > 1) {
    const middle = most + Math.ceil((tooMany - most) / 2)
    if (fits(middle)) most = middle
    else tooMany = middle
  }
  const message = Buffer.concat([encoded(most), opt])
  message.writeUInt16BE(query.edns ? 1 : 0, 10)
  return message
}

const NOTHING = Buffer.alloc(0)
/** EDNS(0) record: root name, type 41, maximum datagram size, no flags, no options. */
const OPT = Buffer.alloc(11)
OPT.writeUInt16BE(41, 1)
OPT.writeUInt16BE(MAX_DATAGRAM_BYTES, 3)
const A = 1
const AAAA = 28

/**
 * Encodes an A or AAAA record with a compression pointer to the question's name (RFC 1035 4.1.4).
 * dns-packet would repeat the name in full.
 */
function addressRecord(address: string): Buffer {
  const isIpv6 = isIpv6Text(address)
  const data = isIpv6 ? ipv6Bytes(address) : Buffer.from(address.split('.').map(Number))
  const type = isIpv6 ? AAAA : A
  return Buffer.concat([
    Buffer.from([0xc0, 12, 0, type, 0, 1, 0, 0, 0, TTL_S, 0, data.length]),
    data,
  ])
}

function ipv6Bytes(address: string): Buffer {
  return Buffer.from(ipv6ToNumber(address).toString(16).padStart(32, '0'), 'hex')
}

function flagsOf(query: DnsQuery, { kind }: DnsAnswer): number {
  const rcode = RCODE[kind] ?? 0
  const authoritative = rcode === 0 || rcode === RCODE.nxdomain ? packet.AUTHORITATIVE_ANSWER : 0
  const desired = query.recursionDesired ? packet.RECURSION_DESIRED : 0
  return packet.RECURSION_AVAILABLE | authoritative | desired | rcode
}
