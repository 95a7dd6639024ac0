// Rejects settings that are still encrypted. Values are checked where they are used, because an
// application may read and decrypt the project's `.env` itself.
import {
  canApplicationDecrypt,
  describeEncryptedSetting,
  encryptionOf,
  fileEncryptionOf,
  isGitFilter,
} from '../../format/ciphertext.ts'
import type { CiphertextUse } from '../file/diagnostics.ts'
import type { ComposeReader } from '../reader/reader.ts'
import type { ComposeOptions } from '../stack.ts'
import type { ComposeExtension } from './extension.ts'

const MOUNTED_BYTES_MAX = 1024 * 1024

/** The key is not stored, so an exported file has it if it needs it. */
export const allowCiphertext: ComposeExtension = {
  read(value, spec) {
    value.boolean()
    return spec
  },
  write: spec => (encryptedSettingIn(spec) === undefined ? undefined : true),
}

/** Reports an encrypted value in a service's spec or build, unless the service allows it. */
export function checkServicePlaintext(
  settings: object,
  service: ComposeReader,
  use: Omit<CiphertextUse, 'message'>,
): void {
  const problem = encryptedSettingIn(settings)
  if (problem === undefined || service.peek('x-skein')?.peek('allow_ciphertext')?.boolean()) return
  const message = `${problem}; if the application decrypts it, add "x-skein: { allow_ciphertext: true }"`
  const tool = encryptionOf(new TextEncoder().encode(JSON.stringify(stringsIn(settings))))
  reportCiphertext(service, tool, { ...use, message })
}

/** If the application might decrypt the content, the deploy decides whether it is an error. */
export function reportCiphertext(
  reader: ComposeReader,
  tool: string | undefined,
  use: CiphertextUse,
): void {
  if (!canApplicationDecrypt(tool)) return reader.reportError(use.message)
  reader.at.source.findings.recordCiphertext({ ...use, message: `${reader.place}: ${use.message}` })
}

/** Warns about a mounted file that is plaintext in its author's checkout, but not in this one. */
export function warnAboutLockedFile(
  path: string,
  mount: ComposeReader,
  options: ComposeOptions,
): void {
  const tool = fileEncryptionOf(smallFileAt(path, options) ?? new Uint8Array())
  if (tool !== undefined && isGitFilter(tool))
    mount.warn(
      `${path} is encrypted with ${tool}, and is mounted as it is; to decrypt it in a deploy, use a secret that is encrypted with SOPS`,
    )
}

function smallFileAt(path: string, { findPath, readFile }: ComposeOptions): Uint8Array | undefined {
  try {
    const found = findPath?.(path)
    return found?.kind === 'file' && found.sizeBytes <= MOUNTED_BYTES_MAX
      ? readFile?.(path)
      : undefined
  } catch {
    // The deploy reports an unreadable file if it needs the content.
    return undefined
  }
}

export function encryptedSettingIn(settings: unknown): string | undefined {
  return describeEncryptedSetting(stringsIn(settings))
}

function stringsIn(value: unknown): readonly string[] {
  if (typeof value === 'string') return [value]
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return []
  return Object.values(value).flatMap(stringsIn)
}
