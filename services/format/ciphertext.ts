// Recognizes the output of encryption tools, so that it is not mistaken for a password or setting.
import { sopsFormatOf } from './sops.ts'
import { decodeFile } from './text-file.ts'

type Signatures = readonly (readonly [RegExp, tool: string])[]

const HEAD_BYTES = 96
const OPENSSL = 'transcrypt or OpenSSL'

/** These match the start of a file in hexadecimal, and are long enough to exclude random keys. */
const BINARY_FILES: Signatures = [
  [/^00474954435259505400/, 'git-crypt'], // \0GITCRYPT\0
  // A session key packet (RFC 4880, 5.1 and 5.3): tag, length, version and algorithms.
  [/^(?:(?:84|c1)..|(?:850|c1c)...)03.{16}(?:01|02|10|12)(?:0.|10).{160}/, 'PGP'],
  [/^(?:8c|c3)[0-4].(?:040.|050.0[1-3])0[013]0[1-9ab]/, 'PGP'],
]

const TEXT_FILES: Signatures = [
  [/^(?:age-encryption\.org\/v1\s|-----BEGIN AGE ENCRYPTED FILE-----)/, 'age'],
  [/^-----BEGIN PGP MESSAGE-----/, 'PGP'],
  [/^\$ANSIBLE_VAULT;/, 'Ansible Vault'],
  [/^(?:Salted__|U2FsdGVkX1)/, OPENSSL],
]

const VALUES: Signatures = [
  [/ENC\[AES256_GCM,\s*data:/, 'SOPS'],
  [/encrypted:B[A-Za-z\d+/]{120}/, 'dotenvx'],
  [/\$ANSIBLE_VAULT;\d\.\d;AES256/, 'Ansible Vault'],
]

/** Returns the tool that encrypted a file as a whole. */
export function fileEncryptionOf(bytes: Uint8Array): string | undefined {
  if (sopsFormatOf(bytes) !== undefined) return 'SOPS'
  const head = Array.from(bytes.subarray(0, HEAD_BYTES), byte => byte.toString(16).padStart(2, '0'))
  return toolOf(BINARY_FILES, head.join('')) ?? toolOf(TEXT_FILES, withoutComments(bytes).trim())
}

/** Returns the tool that encrypted a file, or some of its values. */
export function encryptionOf(bytes: Uint8Array): string | undefined {
  return fileEncryptionOf(bytes) ?? toolOf(VALUES, withoutComments(bytes))
}

/** Whether Git runs the tool during a checkout, so that applications expect the plaintext. */
export function isGitFilter(tool: string): boolean {
  return tool === 'git-crypt' || tool === OPENSSL
}

/** git-crypt works only in a repository, and SOPS values are useless without their metadata. */
export function canApplicationDecrypt(tool: string | undefined): boolean {
  return tool !== undefined && tool !== 'git-crypt' && tool !== 'SOPS'
}

/** Whether the text has an encrypted value that no application can use. */
export function isUndecryptable(text: string): boolean {
  const tool = toolOf(VALUES, text)
  return tool !== undefined && !canApplicationDecrypt(tool)
}

/**
 * Describes the first encrypted setting of a container, without quoting its value.
 * @param settings `NAME=value`, or other strings
 */
export function describeEncryptedSetting(
  settings: readonly string[],
  env: readonly string[] = settings,
): string | undefined {
  // `dotenvx run` decrypts its environment with this key.
  const hasDotenvKey = env.some(each => /^DOTENV_PRIVATE_KEY\w*=./.test(each))
  for (const setting of settings) {
    const tool = toolOf(VALUES, setting)
    if (tool === undefined || (tool === 'dotenvx' && hasDotenvKey)) continue
    return `${/^[\w.-]+(?==)/.exec(setting)?.[0] ?? 'a value'} ${undecryptable(tool)}`
  }
  return undefined
}

/** Completes a sentence about content that is still encrypted after SOPS files were decrypted. */
export function undecryptable(tool: string): string {
  return tool === 'SOPS'
    ? 'is encrypted with SOPS, but its metadata is missing or damaged; restore the file, and edit it only with sops'
    : `is encrypted with ${tool}, which Skein cannot decrypt; supply the plaintext, or encrypt it with SOPS`
}

function toolOf(signatures: Signatures, text: string): string | undefined {
  return signatures.find(([pattern]) => pattern.test(text))?.[1]
}

/** Accepts invalid UTF-8, because all signatures are ASCII. */
function withoutComments(bytes: Uint8Array): string {
  return decodeFile(bytes).replaceAll(/^[ \t]*#.*/gm, '')
}
