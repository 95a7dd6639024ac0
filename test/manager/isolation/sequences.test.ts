// Goal: no sequence of commands gives a limited user host access, or another stack's traffic.
// Method: a few random sequences, judged after each step by an oracle that sees only their effects.
import t from 'tap'
import { SEED } from '../../daemon/api/https/isolation/run.ts'
import { runSequences } from './sequences.ts'

t.test('every task that runs was permitted to the user who caused it', async t => {
  const { violations, accepted } = await runSequences(t, SEED, 8)
  t.same(violations, [])
  t.ok(accepted.has('bob deploys'), 'the user can work')
})
