// Goal: bcrypt and $apr1$ hashes verify the right password, whatever its length and encoding.
// Method: compare with hashes from the system's crypt(3), and with an $apr1$ hash from openssl.
import t from 'tap'
import { passwordMatches } from '../../../daemon/proxy/password-hashes.ts'
import { checkFormat, crypt } from './hash-checks.ts'

const BCRYPT = ['a', 'b', 'y'].map(variant => `$2${variant}$04$abcdefghijklmnopqrstuu`)

for (const salt of BCRYPT) t.test(salt, t => checkFormat(t, password => crypt(password, salt)))

t.test('apr1', async t => {
  const hash = '$apr1$abcdefgh$i9KJMlGFn96DGy6Q.7hJ50'
  t.ok(await passwordMatches(Buffer.from(' pä:ß '), hash))
  t.notOk(await passwordMatches(Buffer.from('pä:ß'), hash))
})

t.test('nothing matches an unknown format', async t => {
  for (const text of ['', 'secret']) t.notOk(await passwordMatches(Buffer.from(text), text))
})

t.test('bcrypt supports an empty password', async t => {
  const empty = Buffer.alloc(0)
  t.ok(await passwordMatches(empty, crypt(empty, '$2y$04$abcdefghijklmnopqrstuu')))
})
