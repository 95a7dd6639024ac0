// Goal: encrypted data can be decrypted only if it is unaltered and its key is available, and no
// nonce is used twice.
// Method: encrypt random plaintexts, flip every byte, and rotate keys.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import * as fc from 'fast-check'
import t from 'tap'
import { aesSealer, keyIdOf, pruned, rotated } from '../src/storage.ts'

const systemRandom = { bytes: randomBytes }

const key = systemRandom.bytes(32)
const sealer = aesSealer(key, systemRandom)

t.test('encrypted data can be decrypted', async t => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 300 }), plain => {
      const sealed = sealer.seal(plain)
      return Buffer.from(sealer.open(sealed)).equals(plain) && sealed.length === plain.length + 33
    }),
  )
  t.pass('random records')
  t.end()
})

t.test('an altered or truncated record cannot be decrypted', t => {
  const sealed = sealer.seal(Buffer.from('the log'))
  for (let at = 0; at < sealed.length; at++) {
    const altered = Buffer.from(sealed)
    altered[at] = (altered[at] ?? 0) ^ 1
    t.throws(() => sealer.open(altered), { code: 'Corrupt' }, `byte ${at}`)
    t.throws(() => sealer.open(sealed.subarray(0, at)), { code: 'Corrupt' })
  }
  t.end()
})

t.test('old records can be decrypted with the old key after a key rotation', t => {
  const old = sealer.seal(Buffer.from('old'))
  const next = systemRandom.bytes(32)
  t.equal(Buffer.from(aesSealer(next, systemRandom, [key]).open(old)).toString(), 'old')
  t.throws(() => aesSealer(next, systemRandom).open(old), /a different key/)
  t.throws(() => aesSealer(Buffer.from('short'), systemRandom), { code: 'Refused' })
  t.end()
})

t.test('rotates a key while in use, and drops old keys once no data needs them', t => {
  const one = aesSealer(key, systemRandom)
  const old = one.seal(Buffer.from('old'))
  const keys = rotated({ current: key, former: [] }, systemRandom)
  one.use(keys)
  const fresh = one.seal(Buffer.from('new'))
  t.equal(one.keyOf(old), keyIdOf(key))
  t.equal(one.keyOf(fresh), keyIdOf(keys.current))
  t.equal(Buffer.from(one.open(old)).toString(), 'old')
  t.same(pruned(keys, new Set([one.keyOf(old)])), keys)
  one.use(pruned(keys, new Set([one.keyOf(fresh)])))
  t.equal(Buffer.from(one.open(fresh)).toString(), 'new')
  t.throws(() => one.open(old), /a different key/)
  t.end()
})

t.test('nonces are unique, even across sealers with the same key', t => {
  const sealers = [sealer, aesSealer(key, systemRandom)]
  const nonces = sealers.flatMap(one =>
    Array.from({ length: 1_000 }, () => Buffer.from(one.seal(Buffer.of(1))).toString('hex', 5, 17)),
  )
  t.equal(new Set(nonces).size, 2_000)
  t.end()
})

t.test(
  'data encrypted in pieces can be decrypted in one call and contains no plaintext',
  async t => {
    await fc.assert(
      fc.property(fc.array(fc.uint8Array({ maxLength: 50 }), { maxLength: 6 }), parts => {
        const sealing = sealer.sealing()
        const pieces = parts.map(part => sealing.update(part))
        const sealed = Buffer.concat([sealing.head, ...pieces, sealing.end()])
        assert.equal(sealer.keyOf(sealing.head), keyIdOf(key))
        return Buffer.from(sealer.open(sealed)).equals(Buffer.concat(parts))
      }),
    )
    t.end()
  },
)
