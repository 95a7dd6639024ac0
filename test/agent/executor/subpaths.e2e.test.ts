// Goal: a missing subpath is created on request.
// Method: use a temporary directory as the volume. Requires root, which owns new directories.
import { existsSync } from 'node:fs'
import t from 'tap'
import { mountOf, rig } from './subpaths-fixture.ts'

t.test('creates a missing subpath on request and lets a recent engine mount it', async t => {
  const { root, mounted, provide } = rig(t, '1.45')
  await provide(mountOf('b/new/dir', true), mountOf('a/file', true), mountOf('other'))
  t.same([existsSync(`${root}/data/b/new/dir`), existsSync(`${root}/data/other`)], [true, false])
  t.same(mounted, [])
})
