// More seeds than the unit tier has time for. @see docs/contributing/edits.md
import t from 'tap'
import { testSeeds } from './seeds.ts'

t.setTimeout(600_000)
testSeeds(
  t,
  Array.from({ length: 24 }, (_, index) => index + 1),
  6,
)
