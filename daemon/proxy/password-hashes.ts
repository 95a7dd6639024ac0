// Verifies passwords against the hashes that htpasswd writes. Passwords are bytes, because clients
// differ in how they encode them.
import { execFile } from 'node:child_process'
import { createHash, timingSafeEqual } from 'node:crypto'
import { promisify } from 'node:util'
import apacheMd5 from 'apache-md5'
import { bcryptVerify } from 'hash-wasm'

const BCRYPT_MAX_BYTES = 72
const OPENSSL_TIMEOUT_MS = 15_000

/** No password matches a hash of an unknown format. @throws if the hash cannot be computed */
export async function passwordMatches(password: Buffer, hash: string): Promise<boolean> {
  if (/^\$2[aby]\$/.test(hash)) {
    // The library rejects empty and long passwords. bcrypt reads at most 72 bytes of a C string.
    const key = password.length === 0 ? Buffer.of(0) : password.subarray(0, BCRYPT_MAX_BYTES)
    return bcryptVerify({ password: key, hash })
  }
  const computed = await hashLike(hash, password)
  if (computed === undefined) return false
  const [actual, expected] = [Buffer.from(computed), Buffer.from(hash)]
  return actual.length === expected.length && timingSafeEqual(actual, expected)
}

/** Hashes the password with the format and salt of `hash`. */
async function hashLike(hash: string, password: Buffer): Promise<string | undefined> {
  if (hash.startsWith('{SHA}'))
    return `{SHA}${createHash('sha1').update(password).digest('base64')}`
  if (hash.startsWith('$apr1$')) return apacheMd5(password.toString('latin1'), hash)
  const [, format, salt] = /^\$([56])\$(.+)\$/.exec(hash) ?? []
  // openssl would ignore everything after a line break, and cannot hash an empty password.
  if (salt === undefined || password.length === 0 || password.includes('\n')) return undefined
  const args = ['passwd', `-${format}`, '-salt', salt, '-stdin']
  const running = promisify(execFile)('openssl', args, { timeout: OPENSSL_TIMEOUT_MS })
  // If openssl fails, the promise has the cause.
  running.child.stdin?.on('error', () => undefined).end(password)
  return (await running).stdout.trim()
}
