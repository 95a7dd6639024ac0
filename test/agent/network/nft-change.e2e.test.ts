// Goal: the kernel accepts incremental changes to a table, and lists the result as expected.
// Method: apply random changes with the real nft in a separate network namespace.
import t from 'tap'
import { spawnSync } from 'node:child_process'
import * as fc from 'fast-check'
import { changeOf } from '../../../agent/network/nft/change.ts'
import { matchesApplied, parseListing } from '../../../agent/network/nft/listing.ts'
import { tableText } from '../../../agent/network/nft/text.ts'
import { tableOf, places } from './random-tables.ts'

/** Runs nft several times in one new network namespace, and returns the resulting table. */
function nft(...inputs: readonly string[]): string {
  const [first = '', ...rest] = inputs.map(text => `nft -f - <<'END'\n${text}\nEND\n`)
  const script = `${[first, ...rest].join('')}nft -s list table ip skein`
  const { status, stdout, stderr } = spawnSync('unshare', ['-n', 'sh', '-ec', script])
  if (status === 0) return String(stdout)
  throw new Error(String(stderr).slice(0, 600))
}

t.test('the kernel accepts the changes and prints them as expected', async t => {
  for (const [first, second] of await fc.sample(fc.tuple(places, places), {
    numRuns: 8,
    seed: 4791,
  })) {
    const [before, after] = [tableOf(first), tableOf(second)]
    const change = changeOf(before, after)
    const read = parseListing(nft(tableText(before)))
    const now = parseListing(nft(tableText(before), change?.text ?? ''))
    t.ok(matchesApplied(now, { table: after, read, changed: change?.parts ?? new Set() }))
    const flushed = nft(tableText(before), change?.text ?? '', 'flush set ip skein peers')
    const left = { table: after, read, changed: change?.parts ?? new Set<string>() }
    t.notOk(matchesApplied(parseListing(flushed), left), 'an external change is detected')
  }
})
