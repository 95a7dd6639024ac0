// Goal: a suggestion names the likely service, and only one that the caller was shown.
// Method: check a table of references, and the handling of the managers' errors.
import { Command } from 'commander'
import t from 'tap'
import { didYouMean, withServiceSuggestion } from '../../cli/suggest.ts'
import { StatusError } from '../../runtime/errors.ts'

const NAMES = ['shop_db', 'shop_web', 'blog_db', 'wet']

t.test('suggests prefixed and similar names', async t => {
  for (const [reference, meant] of [
    ['web', 'shop_web'],
    ['db', 'blog_db or shop_db'],
    ['shop_wbe', 'shop_web'],
    ['shop-web', 'shop_web'],
    ['ewb', 'shop_web'],
    ['web.2', 'shop_web.2'],
    ['wet.2', undefined],
    ['cache', undefined],
  ] as const)
    t.equal(didYouMean(reference, NAMES), meant && `did you mean ${meant}?`, reference)
})

t.test('adds a suggestion only if a service was not found', async t => {
  const command = new Command('logs').argument('<service...>').action(() => undefined)
  command.parse(['shop_db', 'web'], { from: 'user' })
  const missing = new StatusError('NotFound', 'service or task web not found; list services')
  t.match(await withServiceSuggestion(missing, command, async () => NAMES), {
    next: ['did you mean shop_web?'],
  })
  t.equal(await withServiceSuggestion(missing, command, async () => ['blog_db']), missing)
  t.equal(await withServiceSuggestion(missing, command, async () => [...NAMES, 'web']), missing)
  const denied = () => Promise.reject(new StatusError('PermissionDenied', 'denied'))
  t.equal(await withServiceSuggestion(missing, command, denied), missing)
  const other = new StatusError('Unavailable', 'no leader')
  t.equal(await withServiceSuggestion(other, command, async () => NAMES), other)
})
