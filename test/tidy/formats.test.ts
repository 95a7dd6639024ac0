// Goal: the differences between releases stay in the few modules that exist for them.
// Method: search the source for comparisons of log formats, and the manager for version checks.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { repositoryFiles } from '../support/repository-files.ts'

const ROOT = join(import.meta.dirname, '../..')
const SOURCES = ['agent', 'cli', 'daemon', 'manager', 'proto', 'runtime', 'services', 'web']

/** These files compare the formats of two parties, or convert state. They know no feature. */
const NEGOTIATORS = [
  'cli/output/manager-status.ts',
  'manager/nodes/dispatcher/relay.ts',
  'manager/nodes/role/finish-upgrade.ts',
  'manager/state/peer-release.ts',
  'manager/state/store/log-format.ts',
  'manager/upgrade/old-formats.ts',
]

const CONSTANT = /\b[A-Z_]+_FORMAT = \d/
const COMPARISON =
  /[lL]ogFormat(?: \?\? \d+\))? (?:[<>]=? |[=!]== \d)| [<>]=? [\w.?(]*(?:logFormat|LOG_FORMAT)/

const sources = repositoryFiles()
  .filter(file => SOURCES.some(dir => file.startsWith(`${dir}/`)))
  .filter(file => /\.tsx?$/.test(file))
  .map(file => ({ file, text: readFileSync(join(ROOT, file), 'utf8') }))

const matching = (pattern: RegExp): readonly string[] =>
  sources.filter(({ text }) => pattern.test(text)).map(({ file }) => file)

t.test('no feature compares log formats', async t => {
  t.match('const HOOKS_FORMAT = 3', CONSTANT)
  t.match('(node.description?.logFormat ?? 0) >= 6', COMPARISON)
  t.strictSame(matching(CONSTANT), ['manager/upgrade/old-formats.ts', 'proto/log-format.ts'])
  t.strictSame(matching(COMPARISON), NEGOTIATORS)
})

t.test("one module of the manager checks a peer's version", async t => {
  t.strictSame(
    matching(/\bskeinVersion\b/).filter(file => file.startsWith('manager/')),
    ['manager/nodes/role/finish-upgrade.ts', 'manager/state/peer-release.ts'],
    'finish-upgrade.ts only reports versions',
  )
})
