// Goal: a formatted join token can be parsed, any other string is rejected with an explanation, and
// the secret determines the role.
// Method: property tests with random digests, secrets and corrupted tokens, plus example messages.
import t from 'tap'
import * as fc from 'fast-check'
import { createRootCa } from '../../../../manager/nodes/ca/root.ts'
import { joinTokens, newTokenSecret, roleOfSecret } from '../../../../manager/nodes/ca/token.ts'
import { NodeRole } from '../../../../proto/index.ts'
import { formatToken, parseToken, rootDigest, sameSecret } from '../../../../proto/join-token.ts'
import { seededRandom } from '../../../../runtime/random.ts'

const base36 = (length: number): fc.Arbitrary<string> =>
  fc.string({
    unit: fc.constantFrom(...'0123456789abcdefghijklmnopqrstuvwxyz'.split('')),
    minLength: length,
    maxLength: length,
  })
const token = fc.record({ digest: base36(50), secret: base36(25) })

t.test('parses a formatted token, even with surrounding spaces', async t => {
  await fc.assert(
    fc.property(token, value => {
      const read = parseToken(` ${formatToken(value)}\n`)
      return read.digest === value.digest && read.secret === value.secret
    }),
  )
  t.pass('100 tokens')
})

t.test('rejects a token with a missing character without echoing its secret', async t => {
  await fc.assert(
    fc.property(token, fc.nat(), (value, at) => {
      const text = formatToken(value)
      const cut = at % text.length
      try {
        parseToken(text.slice(0, cut) + text.slice(cut + 1))
        return false
      } catch (error) {
        return error instanceof Error && !error.message.includes(value.secret.slice(1, -1))
      }
    }),
  )
  t.pass('100 damaged tokens')
})

t.test('the error explains why the string is not a valid token', async t => {
  const tail = `${'a'.repeat(50)}-${'b'.repeat(25)}`
  const message = (text: string): string => {
    try {
      parseToken(text)
      return 'accepted'
    } catch (error) {
      return (error as Error).message
    }
  }
  t.match(
    message('hello'),
    /invalid join token: it must start with .*skein swarm join-token worker/,
  )
  t.match(message(''), /invalid join token: it must start with/)
  t.match(message(`SWMTKN-1-${tail}`), /Docker Swarm/)
  t.match(message(`SKNTKN-2-${tail}`), /has version 2, but this release supports only version 1/)
  t.match(message(`SKNTKN-1-${tail}-x`), /incomplete or was modified/)
  t.match(message(`SKNTKN-1-${tail.toUpperCase()}`), /incomplete or was modified/)
})

t.test('the secret determines the role; empty and other secrets have none', async t => {
  const rootCa = await createRootCa({ clusterId: 'c', nowMs: Date.now(), random: seededRandom(1) })
  const tokens = joinTokens(rootCa)
  t.equal(roleOfSecret(rootCa, parseToken(tokens.worker).secret), NodeRole.WORKER)
  t.equal(roleOfSecret(rootCa, parseToken(tokens.manager).secret), NodeRole.MANAGER)
  t.equal(roleOfSecret(rootCa, newTokenSecret(seededRandom(2))), undefined)
  t.equal(roleOfSecret({ ...rootCa, workerSecret: '' }, ''), undefined)
  t.equal(parseToken(tokens.worker).digest, rootDigest(rootCa.certificatePem))
  t.equal(rootDigest(rootCa.certificatePem).length, 50)
  t.throws(() => rootDigest('nonsense'), { code: 'InvalidArgument' })
})

t.test('secrets are compared by content', async t => {
  await fc.assert(
    fc.property(
      base36(25),
      base36(25),
      (a, b) => sameSecret(a, b) === (a === b) && sameSecret(a, a),
    ),
  )
  t.equal(sameSecret('', ''), false)
})
