// Rejects settings that are still encrypted. Values are checked where they are used, because an
// application may read and decrypt the project's `.env` itself.
import { describeEncryptedSetting, fileEncryptionOf, isGitFilter } from '../../format/ciphertext.ts'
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

/** Reports an error if a service's spec or build has an encrypted value that it does not allow. */
export function checkServicePlaintext(settings: object, service: ComposeReader): void {
  const problem = encryptedSettingIn(settings)
  if (problem === undefined || service.peek('x-skein')?.peek('allow_ciphertext')?.boolean()) return
  service.reportError(
    `${problem}; if the application decrypts it, add "x-skein: { allow_ciphertext: true }"`,
  )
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
