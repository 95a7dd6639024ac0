// Goal: every exported type has a unique name, and the source code does not cite test/parity.md.
// Method: search the repository's files.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { repositoryFiles } from '../support/repository-files.ts'

const ROOT = join(import.meta.dirname, '../..')

const files = repositoryFiles()

function matches(pattern: RegExp, paths: readonly string[]): readonly string[] {
  return paths.flatMap(path => readFileSync(join(ROOT, path), 'utf8').match(pattern) ?? [])
}

t.test('exported type names are unique', async t => {
  const declarations = matches(
    /^export (abstract class|class|interface|type) \w+/gm,
    files.filter(file => !/^(test|packages)\//.test(file)),
  )
  const names = declarations.map(line => line.slice(line.lastIndexOf(' ') + 1)).toSorted()
  t.ok(names.length > 1_000, `${names.length} types`)
  t.strictSame(
    names.filter((name, at) => name === names[at + 1]),
    [],
  )
})

t.test('the source states facts instead of citing rows of the parity table', async t => {
  const rowId = /\b(CL|SF|SV|UP|RS|PL|TS|DP|EX|SE|SC|NW|TE)-[0-9]{2,3}\b/g
  t.ok(matches(rowId, ['test/parity.md']).length > 400, 'the pattern matches the row IDs')
  const sources = files.filter(file => /\.(tsx?|proto)$/.test(file))
  t.strictSame(matches(rowId, sources), [])
})
