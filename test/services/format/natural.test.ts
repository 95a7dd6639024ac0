// Goal: names sort as the collator sorts them, whether or not it is needed.
// Method: compare random names that have a common prefix.
import * as fc from 'fast-check'
import t from 'tap'
import { naturalCompare } from '../../../services/format/natural.ts'

t.test('agrees with Intl.Collator', async t => {
  const { compare } = new Intl.Collator('en', { numeric: true })
  const unit = fc.constantFrom(...'_-.0019aAbZzé '.split(''), '99999999')
  const part = fc.string({ unit, maxLength: 4 })
  const agrees = (prefix: string, a: string, b: string): boolean =>
    naturalCompare(prefix + a, prefix + b) === compare(prefix + a, prefix + b)
  fc.assert(fc.property(part, part, part, agrees), { numRuns: 5_000 })
  t.strictSame(['web.10', 'web.2', 'web'].toSorted(naturalCompare), ['web', 'web.2', 'web.10'])
})
