// Goal: every accepted hash format verifies the right password, whatever its length and encoding.
// Method: compare with hashes from the system's crypt(3), and from openssl for $apr1$.
import { execFileSync } from 'node:child_process'
import t from 'tap'
import { passwordMatches } from '../../../daemon/proxy/password-hashes.ts'

const BCRYPT = ['a', 'b', 'y'].map(variant => `$2${variant}$04$abcdefghijklmnopqrstuu`)
const PASSWORDS = [
  Buffer.from(' pä:ß '),
  Buffer.from('päß', 'latin1'),
  ...[32, 64, 71, 72, 73, 256].map(length => Buffer.alloc(length, 'abcde')),
]

function hashOf(input: Buffer, salt: string): string {
  const output =
    salt === 'apr1'
      ? execFileSync('openssl', ['passwd', '-apr1', '-stdin'], { input })
      : execFileSync('perl', ['-e', 'print crypt(<STDIN>, $ARGV[0])', salt], { input })
  return output.toString().trim()
}

for (const salt of [...BCRYPT, 'apr1', '$5$salt', '$6$rounds=1000$0123456789abcdef'])
  t.test(salt, async t => {
    for (const password of PASSWORDS) {
      const hash = hashOf(password, salt)
      t.ok(await passwordMatches(password, hash), `${password.length} bytes`)
      t.notOk(await passwordMatches(password.subarray(1), hash))
    }
    const hash = hashOf(Buffer.from('right'), salt)
    for (const wrong of ['', 'right\n', 'right\r', 'right\nmore'])
      t.notOk(await passwordMatches(Buffer.from(wrong), hash), JSON.stringify(wrong))
  })

t.test('nothing matches an unknown format', async t => {
  for (const text of ['', 'secret']) t.notOk(await passwordMatches(Buffer.from(text), text))
})

t.test('bcrypt supports an empty password', async t => {
  const empty = Buffer.alloc(0)
  t.ok(await passwordMatches(empty, hashOf(empty, '$2y$04$abcdefghijklmnopqrstuu')))
})
