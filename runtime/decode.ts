// Turns bytes into text. For a file that a user has saved, see services/format/text-file.ts.

const UTF8 = new TextDecoder()

/** Drops a byte-order mark, and replaces invalid bytes. A missing input gives an empty string. */
export function decodeUtf8(bytes: Uint8Array | undefined): string {
  return UTF8.decode(bytes)
}
