// Goal: comments are readable without horizontal scrolling.
// Method: check that no comment line in a source file is longer than 100 columns.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { repositoryFiles } from '../support/repository-files.ts'

const ROOT = join(import.meta.dirname, '../..')
const COLUMNS = 100
const COMMENT = /^\s*(\/\/|\/\*|\*)\s/

t.test('comments wrap at 100 columns', async t => {
  const files = repositoryFiles().filter(
    file => /\.(tsx?|mjs)$/.test(file) && !file.startsWith('test/released/'),
  )
  t.ok(files.length > 1_000, `${files.length} files`)
  const long = files.flatMap(file =>
    readFileSync(join(ROOT, file), 'utf8')
      .split('\n')
      .flatMap((line, at) =>
        COMMENT.test(line) && line.length > COLUMNS ? `${file}:${at + 1}` : [],
      ),
  )
  t.strictSame(long, [])
})
