// The frames of HTTP/2 (RFC 9113, sections 4 and 6).

export const FrameType = {
  DATA: 0,
  HEADERS: 1,
  RST_STREAM: 3,
  SETTINGS: 4,
  PING: 6,
  GOAWAY: 7,
  WINDOW_UPDATE: 8,
  CONTINUATION: 9,
} as const

export const FrameFlag = { ACK: 1, END_STREAM: 1, END_HEADERS: 4, PADDED: 8, PRIORITY: 32 } as const

export const Setting = {
  HEADER_TABLE_SIZE: 1,
  ENABLE_PUSH: 2,
  MAX_CONCURRENT_STREAMS: 3,
  INITIAL_WINDOW_SIZE: 4,
} as const

/** Every peer accepts a payload of this size, and none may send more unless it is invited to. */
export const MAX_PAYLOAD_BYTES = 16_384

const HEADER_BYTES = 9
const PRIORITY_BYTES = 5
const SETTING_BYTES = 6

export interface Http2Frame {
  readonly type: number
  readonly flags: number
  /** The stream's ID, or 0 for the connection. */
  readonly id: number
  readonly payload: Buffer
}

export function frameHeader({ type, flags, id, payload }: Http2Frame): Buffer {
  const header = Buffer.allocUnsafe(HEADER_BYTES)
  header.writeUInt32BE(payload.length * 0x100 + type, 0)
  header.writeUInt8(flags, 4)
  header.writeUInt32BE(id, 5)
  return header
}

/**
 * Calls `onFrame` for each complete frame, and returns the remaining bytes.
 * @throws Error if a frame is too large, as it appears to be if the peer uses another protocol
 */
export function readFrames(bytes: Buffer, onFrame: (frame: Http2Frame) => void): Buffer {
  let at = 0
  while (bytes.length - at >= HEADER_BYTES) {
    const length = bytes.readUIntBE(at, 3)
    if (length > MAX_PAYLOAD_BYTES) throw new Error('the response is not valid HTTP/2')
    const end = at + HEADER_BYTES + length
    if (end > bytes.length) break
    const [type, flags] = [bytes.readUInt8(at + 3), bytes.readUInt8(at + 4)]
    onFrame({
      type,
      flags,
      id: uint31At(bytes, at + 5),
      payload: bytes.subarray(end - length, end),
    })
    at = end
  }
  return bytes.subarray(at)
}

/** Returns the payload of a DATA or HEADERS frame without its padding and priority. */
export function frameContent({ type, flags, payload }: Http2Frame): Buffer {
  const isPadded = (flags & FrameFlag.PADDED) !== 0
  const hasPriority = type === FrameType.HEADERS && (flags & FrameFlag.PRIORITY) !== 0
  const start = (isPadded ? 1 : 0) + (hasPriority ? PRIORITY_BYTES : 0)
  const end = payload.length - (isPadded ? payload.readUInt8(0) : 0)
  if (end < start) throw new Error('a frame has too much padding')
  return payload.subarray(start, end)
}

export function encodeSettings(settings: readonly (readonly [number, number])[]): Buffer {
  const payload = Buffer.alloc(settings.length * SETTING_BYTES)
  for (const [n, [setting, value]] of settings.entries())
    payload.writeUInt32BE(value, payload.writeUInt16BE(setting, n * SETTING_BYTES))
  return payload
}

export function decodeSettings(payload: Buffer): ReadonlyMap<number, number> {
  const settings = new Map<number, number>()
  for (let at = 0; at < payload.length; at += SETTING_BYTES)
    settings.set(payload.readUInt16BE(at), payload.readUInt32BE(at + 2))
  return settings
}

export function uint32Bytes(value: number): Buffer {
  const bytes = Buffer.allocUnsafe(4)
  bytes.writeUInt32BE(value)
  return bytes
}

/** Reads a stream ID or a window increment, whose first bit is reserved. */
export function uint31At(bytes: Buffer, at: number): number {
  return bytes.readUInt32BE(at) & 0x7fff_ffff
}
