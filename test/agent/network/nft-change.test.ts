// Goal: an incrementally updated nftables table is identical to the same table loaded in full, also
// in later checks.
// Method: add, remove and change random tasks on two networks, using a model of nft.
import assert from 'node:assert/strict'
import t from 'tap'
import * as fc from 'fast-check'
import { changeOf } from '../../../agent/network/nft/change.ts'
import { matchesApplied, parseListing } from '../../../agent/network/nft/listing.ts'
import { tableText } from '../../../agent/network/nft/text.ts'
import { NftModel } from './nft-model.ts'
import { READY, type Places, tableOf, places } from './random-tables.ts'

t.test('incremental changes and a full load produce the same table', async () => {
  const sorted = (text = ''): string[] =>
    text
      .split(/[\n,{}]/)
      .map(each => each.trim())
      .sort()
  await fc.assert(
    fc.property(places, places, (first, second) => {
      const [before, after] = [tableOf(first), tableOf(second)]
      const [pieces, whole] = [new NftModel(), new NftModel()]
      pieces.run(tableText(before))
      const read = parseListing(pieces.text ?? '')
      const change = changeOf(before, after)
      if (change === undefined) return false
      if (pieces.run(change.text).code !== 0) return false
      whole.run(tableText(after))
      assert.deepEqual(sorted(pieces.text), sorted(whole.text))
      return matchesApplied(parseListing(pieces.text ?? ''), {
        table: after,
        read,
        changed: change.parts,
      })
    }),
  )
})

t.test('changing one task among many takes only a few lines', async t => {
  const many: Places = Array.from({ length: 190 }, () => ({ state: READY, node: 'h2' }))
  const change = changeOf(tableOf(many), tableOf(many.slice(1)))
  t.ok((change?.text.split('\n').length ?? Infinity) < 30)
  t.equal(changeOf(tableOf(many), tableOf(many))?.text, '')
})
