// Goal: a node reports the databases in a volume or host path from their files alone.
// Method: real directories.
import t from 'tap'
import { reportDatabases } from '../../../agent/volumes/find-databases.ts'
import { systemPinDirectory } from '../../../runtime/pinned-file.ts'

const PG = { 'postmaster.opts': '' }

for (const [name, files, expected] of [
  ['Redis', { 'dump.rdb': '' }, '.'],
  ['MySQL', { ibdata1: '' }, '.'],
  ['PostgreSQL below the mount point', { 18: { docker: PG } }, '.'],
  ['databases beside uploads', { a: PG, b: { appendonlydir: {} }, uploads: {} }, 'a\nb'],
  ['dumps, events and SQLite', { 'a.sql': '', 'events.jsonl': '', 'app.db': '' }, undefined],
] as const)
  t.test(name, async t => {
    const path = t.testdir(files)
    const deps = {
      hostPaths: { locate: async (given: string) => given },
      pinDirectory: systemPinDirectory,
      volumes: { inspect: async () => ({ path }) },
    }
    for (const source of ['data', path]) t.equal(await reportDatabases(deps, source), expected)
  })
