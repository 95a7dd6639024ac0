// Goal: no sequence of commands gives a limited user host access, or another stack's traffic.
// Method: many random sequences, judged after each step by an oracle that sees only their effects.
import t from 'tap'
import { SEED } from '../../daemon/api/https/isolation/run.ts'
import { runSequences } from './sequences.ts'

const LIMIT_MS = 600_000
t.setTimeout(LIMIT_MS)

t.test(
  'every task that runs was permitted to the user who caused it',
  { timeout: LIMIT_MS },
  async t => {
    const { violations, accepted } = await runSequences(t, SEED * 1_000, 120)
    t.same(violations, [])
    t.same([...accepted].filter(step => step.startsWith('bob')).toSorted(), [
      'bob deploys',
      'bob resumes the link',
      'bob rolls back a service',
      'bob rolls back the stack',
      'bob syncs',
      "bob's tasks crash",
    ])
  },
)
