// Goal: no assertion uses a pattern that matches every array or every object.
// Method: parse every test source file. Use samples to show that the rule finds such patterns and
// nothing else.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { repositoryFiles } from '../support/repository-files.ts'
import { emptyPatternLines } from './empty-patterns.ts'

const ROOT = join(import.meta.dirname, '../..')

t.test('the rule finds empty patterns', async t => {
  for (const sample of [
    't.match(x, [])',
    't.match(x, {})',
    "t.match(f(a, b), { field: [] }, 'message')",
    't.has(x, { a: [{ b: {} }] })',
    't.hasStrict(x, [[]])',
    't.matchStrict(x, [] as string[])',
    't.notMatch(x, { a: [] })',
    't.notHas(x, { a: [] })',
    'subtest.match(x, isFull ? [1] : [])',
    't.match(x, { a: new Map() })',
    't.throws(f, { details: [] })',
    'await t.rejects(promise, {})',
  ])
    t.strictSame(emptyPatternLines(sample), [1], sample)
  t.strictSame(emptyPatternLines('// é\nt.match(\n  x,\n  {\n    a: [\n    ],\n  },\n)'), [5])
})

t.test('the rule accepts exact comparisons and patterns with content', async t => {
  for (const sample of [
    't.same(x, [])',
    't.strictSame(x, { a: [] })',
    't.matchOnly(x, { a: [] })',
    't.match(f([], {}), { a: [1], b: { length: 0 } })',
    't.match(x, /\\[]/)',
    "t.match(x, 't.match(x, [])')",
    't.match(x, { a: f([]) })',
    't.match(x, { ...(isFull ? { a: 1 } : {}), b: 1 })',
  ])
    t.strictSame(emptyPatternLines(sample), [], sample)
})

t.test('no test has an empty pattern', async t => {
  const files = repositoryFiles().filter(file => /^(packages\/[^/]+\/)?test\/.*\.ts$/.test(file))
  t.ok(files.length > 500, `${files.length} files`)
  const found = files.flatMap(file => {
    const source = readFileSync(join(ROOT, file), 'utf8')
    if (!/\.(match|has|notMatch|notHas|throws|rejects)/.test(source)) return []
    return emptyPatternLines(source).map(line => `${file}:${line}`)
  })
  t.strictSame(found, [], 'use t.strictSame, or { length: 0 } for an array within a pattern')
})
