// Goal: if a source change means that a mutation in test/sim/mistakes no longer applies, this fast
// test fails before the slow tier does.
// Method: apply the edits of each mutation in memory; each edit must match exactly once.
import t from 'tap'
import { editedFiles } from '../sim/bundle.ts'
import { MISTAKES } from '../sim/mistakes.ts'
import { BACKUP_MISTAKES } from '../sim/mistakes/backups.ts'
import { LEAKS } from '../sim/mistakes/leaks.ts'

t.test('the edits of all planted mistakes match the source', async t => {
  for (const { name, edits } of [...MISTAKES, ...BACKUP_MISTAKES])
    await t.resolves(editedFiles(edits), name)
  for (const { name, edit } of LEAKS) await t.resolves(editedFiles([edit]), name)
})

t.test('an edit that matches nowhere or twice is rejected', async t => {
  const edit = (from: string) => editedFiles([{ file: 'test/sim/mistakes.ts', from, to: '' }])
  await t.rejects(edit('no such text'), /has 0 places that read: no such text/)
  await t.rejects(edit('SCHEDULER'), /has 2 places that read: SCHEDULER/)
})
