// Recognizes files that are encrypted with SOPS, by the metadata that SOPS adds to them.
import { decodeText } from './text-file.ts'

/** The values of the `--input-type` flag of `sops`. */
export type SopsFormat = 'binary' | 'dotenv' | 'ini' | 'json' | 'yaml'

/** The start of every encrypted value, including the `mac` in the metadata. */
export const SOPS_VALUE = 'ENC[AES256_GCM,'

/**
 * Returns undefined unless the file is encrypted.
 * @param name only distinguishes a binary file from a JSON file whose only key is "data"
 */
export function sopsFormatOf(bytes: Uint8Array, name = ''): SopsFormat | undefined {
  const text = unlessThrown(() => decodeText(bytes))
  if (!text?.includes(SOPS_VALUE)) return undefined
  const json = unlessThrown(() => JSON.parse(text) as { data?: unknown; sops?: { mac?: unknown } })
  if (typeof json?.sops?.mac === 'string') {
    const isWrapped = typeof json.data === 'string' && Object.keys(json).length === 2
    return isWrapped && !name.endsWith('.json') ? 'binary' : 'json'
  }
  if (/^sops_mac=ENC\[/m.test(text)) return 'dotenv'
  if (/^\[sops\] *$/m.test(text) && /^mac *= *ENC\[/m.test(text)) return 'ini'
  return /^sops: *$/m.test(text) && /^ +mac: *['"]?ENC\[/m.test(text) ? 'yaml' : undefined
}

function unlessThrown<T>(read: () => T): T | undefined {
  try {
    return read()
  } catch {
    return undefined
  }
}
