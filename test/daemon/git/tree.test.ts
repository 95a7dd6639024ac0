// Goal: a path in a submodule can be watched, and nothing is written through a symbolic link.
// Method: read listings in the format of `git ls-tree`.
import t from 'tap'
import { GIT_LIMITS } from '../../../daemon/git/limits.ts'
import { type CommitTree, readTree } from '../../../daemon/git/tree.ts'

const read = (...entries: readonly string[]): CommitTree =>
  readTree(`${entries.join('\0')}\0`, ['lib/src'], GIT_LIMITS)

t.test("a submodule's commit covers the watched paths in it", async t => {
  const { digest, missingPaths } = read('160000 commit a -\tlib')
  t.same(missingPaths, [])
  t.not(read('160000 commit b -\tlib').digest, digest)
  t.equal(read('160000 commit b -\tli', '160000 commit a -\tlib').digest, digest)
})

t.test('rejects an entry at or below a symbolic link', async t => {
  for (const entry of ['160000 commit a -\tlib', '040000 tree a -\tlib', '100644 blob a 1\tlib/x'])
    t.throws(() => read('120000 blob b 7\tlib', entry), /malformed/)
})
