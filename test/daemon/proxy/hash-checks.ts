// Checks a password hash format against another implementation.
import { execFileSync } from 'node:child_process'
import type { Test } from 'tap'
import { passwordMatches } from '../../../daemon/proxy/password-hashes.ts'

const PASSWORDS = [
  Buffer.from(' pä:ß '),
  Buffer.from('päß', 'latin1'),
  ...[32, 64, 71, 72, 73, 256].map(length => Buffer.alloc(length, 'abcde')),
]

/** Hashes with the system's crypt(3). Perl is part of every Debian system. */
export function crypt(input: Buffer, salt: string): string {
  return execFileSync('perl', ['-e', 'print crypt(<STDIN>, $ARGV[0])', salt], { input }).toString()
}

export async function checkFormat(t: Test, hashOf: (password: Buffer) => string): Promise<void> {
  for (const password of PASSWORDS) {
    const hash = hashOf(password)
    t.ok(await passwordMatches(password, hash), `${password.length} bytes`)
    t.notOk(await passwordMatches(password.subarray(1), hash))
  }
  const hash = hashOf(Buffer.from('right'))
  for (const wrong of ['', 'right\n', 'right\r', 'right\nmore'])
    t.notOk(await passwordMatches(Buffer.from(wrong), hash), JSON.stringify(wrong))
}
