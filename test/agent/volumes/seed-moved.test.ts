// Goal: the user's edits in a directory that a move left behind arrive, and nothing else does.
// Method: run the client, manager and agent in one process on temporary directories.
import * as fs from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { listMovedFiles } from '../../../agent/volumes/seed/moved-files.ts'
import { SKIP_REASONS } from '../../../cli/stack/seed/policy.ts'
import { seedWarnings } from '../../../cli/stack/seed/report.ts'
import type { Seed } from '../../../cli/stack/seed/seed-volumes.ts'
import { systemPinDirectory } from '../../../runtime/pinned-file.ts'
import { NOTHING, VOLUME, readTree, remove, seedBench, writeTree } from './seed-fixture.ts'

/** @param isExact false for a move by a release that did not list the files */
async function aMove(t: Test, files: Record<string, string>, isExact = true) {
  const bench = await seedBench(t)
  const { source, data, context } = bench
  await bench.seed()
  remove(data, '../.skein-seed')
  bench.restartAgent()
  for (const side of [source, data]) {
    writeTree(side, files)
    for (const name of Object.keys(files)) fs.utimesSync(join(side, name), 1_000, 1_000)
  }
  if (isExact) await listMovedFiles(systemPinDirectory, data)
  await delay(20)
  const atMs = Date.now()
  await delay(20)
  // The client does not rely on the times of files that changed in the last two seconds.
  Object.assign(context.clock, { now: () => Date.now() + 10_000 })
  const left = { atMs, unchangedUntilMs: atMs, subpaths: ['', 'other'], databases: [] }
  const moved = { isOutdated: true, left }
  const deploy = (more: Partial<Seed> = {}) => bench.seed({ ...moved, ...more })
  return { ...bench, moved, deploy }
}

for (const isExact of [true, false]) {
  t.test(`only edited and new files arrive (listed: ${isExact})`, async t => {
    const files = { conf: 'v1', rows: 'v1', job: 'v1', both: 'v1', gone: 'v1' }
    const { source, data, moved, deploy } = await aMove(t, files, isExact)
    writeTree(data, { rows: 'orders', both: 'theirs', upload: 'theirs' })
    remove(data, 'job')
    t.same(await deploy(), NOTHING)
    writeTree(source, { conf: 'v2', 'sub/added': 'v2', both: 'v2' })
    remove(source, 'gone')
    const result = await deploy()
    t.same(result.changedMounts, [VOLUME])
    t.same(result.skipped, {
      [SKIP_REASONS.changed]: ['both'],
      ...(!isExact && { [SKIP_REASONS.missing]: ['gone'] }),
    })
    const theirs = { rows: 'orders', upload: 'theirs', 'sub/added': 'v2' }
    t.same(readTree(data), {
      ...theirs,
      conf: 'v2',
      both: 'theirs',
      ...(!isExact && { gone: 'v1' }),
    })
    const seed = { ...moved, name: './data', fileName: '' } as unknown as Seed
    const warnings = seedWarnings([seed], new Map([['./data', result]]))
    t.match(warnings.at(-1), 'run: skein deploy --sync ./data/both')
    await deploy({ synced: ['both', 'gone'], requested: ['both', 'gone'] })
    t.same(await deploy(), NOTHING)
    writeTree(source, { conf: 'v3', gone: 'back' })
    await deploy()
    t.same(readTree(data), { ...theirs, conf: 'v3', both: 'v2', gone: 'back' })
  })

  t.test(`a database's files and a cleanup do not arrive (listed: ${isExact})`, async t => {
    const files = { 'pg/postmaster.opts': '', 'pg/conf': 'v1', 'app.db': 'v1', 'uploads/a': 'v1' }
    const { source, data, deploy } = await aMove(t, files, isExact)
    writeTree(source, { 'pg/conf': 'v2', 'app.db': 'v2' })
    remove(source, 'uploads')
    t.same((await deploy()).skipped, {
      [SKIP_REASONS.database]: ['app.db', 'pg/conf'],
      [isExact ? SKIP_REASONS.cleared : SKIP_REASONS.missing]: ['uploads/a'],
    })
    remove(source, 'pg', 'app.db')
    t.same(await deploy(), NOTHING)
    t.same(readTree(data), files)
  })
}

t.test('what containers changed, renamed or deleted is never undone', async t => {
  const { source, data, deploy } = await aMove(t, { a: 'v1', b: 'v1', c: 'v1', d: 'v1' })
  fs.renameSync(join(data, 'a'), join(data, 'renamed'))
  writeTree(data, { b: 'theirs' })
  writeTree(source, { a: 'v2' })
  remove(source, 'b')
  t.same((await deploy()).skipped, { [SKIP_REASONS.changed]: ['a', 'b'] })
  t.same(readTree(data), { renamed: 'v1', b: 'theirs', c: 'v1', d: 'v1' })
})

t.test('a fresh clone at the same path is not an edit', async t => {
  const { root, source, data, deploy } = await aMove(t, { rows: 'orders', upload: 'v1' })
  remove(root, 'source')
  writeTree(source, { rows: 'example' })
  t.same((await deploy()).skipped, { [SKIP_REASONS.outdated]: ['rows'] })
  t.same(readTree(data), { rows: 'orders', upload: 'v1' })
})

t.test('a tracked file causes no warning if only containers changed it', async t => {
  const { source, data, moved, push } = await aMove(t, { conf: 'v1', state: 'idle' }, false)
  writeTree(data, { state: 'busy' })
  writeTree(source, { conf: 'v2' })
  t.same((await push(moved)).skipped, {})
  t.same(readTree(data), { conf: 'v2', state: 'busy' })
})
