// Goal: a scalar field that is declared in a table works in every format without other code.
// Method: convert a message with a table of its own. The round-trip tests cover the real tables.
import t from 'tap'
import { applyFieldFlags, givenFlags } from '../../../cli/spec/field-flag.ts'
import { Flags } from '../../../cli/spec/flags.ts'
import { readObject } from '../../../services/docker/fields.ts'
import { failFor } from '../../../services/spec/check.ts'
import { count, duration } from '../../../services/spec/field-kinds.ts'
import {
  checkFields,
  composeFields,
  dockerFields,
  prettyFields,
  readDockerFields,
  type ScalarTable,
} from '../../../services/spec/field-table.ts'

const TABLE: ScalarTable<{ tries: number; warmUpMs: number }> = {
  tries: { kind: count, compose: 'tries', docker: 'Tries', omitsZero: ['compose'] },
  warmUpMs: {
    kind: duration,
    flag: ['--warm-up <duration>', 'time to warm up'],
    compose: 'warm_up',
    own: 'WarmUp',
    pretty: 'Warm-up',
  },
}

t.test('a flag sets its field, which each format then shows', async t => {
  const [draft, flags] = [{ tries: 0 }, new Flags({ warmUp: '90s' })]
  t.strictSame(givenFlags(TABLE, flags), ['--warm-up'])
  t.strictSame(applyFieldFlags(TABLE, draft, flags), { warmUpMs: 90_000 })
  t.strictSame(dockerFields(TABLE, draft), { Tries: 0, WarmUp: 90e9 })
  t.strictSame(composeFields(TABLE, draft), { warm_up: '1m30s' })
  t.strictSame(prettyFields(TABLE, draft), [['Warm-up', '1m30s']])
  t.strictSame(dockerFields(TABLE, draft, { tries: undefined, warmUpMs: 1 }), { WarmUp: 1 })
})

t.test("an update that omits fields resets Docker's, and keeps Skein's", async t => {
  const read = (body: object): object =>
    readObject(body, '', json => readDockerFields(TABLE, json, { tries: 3, warmUpMs: 5 }))
  t.strictSame(read({}), { warmUpMs: 5 })
  t.strictSame(read({ Tries: 1, WarmUp: 0 }), { tries: 1, warmUpMs: 0 })
})

t.test('an invalid value is rejected with its flag or path', async t => {
  t.throws(() => applyFieldFlags(TABLE, {}, new Flags({ warmUp: '-1s' })), {
    message: /^--warm-up: the duration must not be negative/,
  })
  t.throws(() => checkFields(TABLE, { warmUpMs: -1 }, 'start.', failFor('service web')), {
    message: 'service web: start.warmUpMs: must not be negative, got -1',
  })
})
