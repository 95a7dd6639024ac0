// Goal: an interrupted cluster backup does not leave an unencrypted copy of the cluster state in
// the run directory.
// Method: set up a directory as a killed daemon would leave it.
import { readdirSync } from 'node:fs'
import t from 'tap'
import { removeStaleBackups } from '../../daemon/member/save-state.ts'

t.test('removes the copies of interrupted backups and nothing else', async t => {
  const runDir = t.testdir({
    'backup-a1b2c3': { 'skein.bak': 'secrets' },
    'backup-d4e5f6': {},
    'backup-manual': { 'notes.txt': '' },
    'backup-file': '',
    files: {},
  })
  await removeStaleBackups({ runDir, dataDir: runDir })
  t.same(readdirSync(runDir).toSorted(), ['backup-file', 'backup-manual', 'files'])
})
