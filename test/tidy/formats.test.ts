// Goal: differences between releases stay in the table in proto/log-format.ts.
// Method: search the source for format numbers and comparisons, and for the table's rows.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { LOG_FORMAT, NEW_FEATURES, PREVIOUS_FORMAT } from '../../proto/log-format.ts'
import { RELEASES } from '../released/releases.ts'
import { repositoryFiles } from '../support/repository-files.ts'

const ROOT = join(import.meta.dirname, '../..')
const SOURCES = ['agent', 'cli', 'daemon', 'manager', 'proto', 'runtime', 'services', 'web']
const TABLE = 'proto/log-format.ts'

/** These files compare the formats of two parties. They know no feature. */
const NEGOTIATORS = [
  'cli/output/manager-status.ts',
  'manager/nodes/dispatcher/relay.ts',
  'manager/nodes/role/earlier-release.ts',
  'manager/nodes/role/finish-upgrade.ts',
  'manager/state/store/log-format.ts',
]

const CONSTANT = /\b[A-Z_]+_FORMAT = \d/
const COMPARISON =
  /[lL]ogFormat(?: \?\? \d+\))? (?:[<>]=? |[=!]== \d)| [<>]=? [\w.?(]*(?:logFormat|LOG_FORMAT)/

const sources = repositoryFiles()
  .filter(file => SOURCES.some(dir => file.startsWith(`${dir}/`)))
  .filter(file => /\.tsx?$/.test(file) && file !== TABLE)
  .map(file => ({ file, text: readFileSync(join(ROOT, file), 'utf8') }))

const matching = (pattern: RegExp): readonly string[] =>
  sources.filter(({ text }) => pattern.test(text)).map(({ file }) => file)

t.test('features ask the table instead of comparing formats', async t => {
  t.match('const HOOKS_FORMAT = 3', CONSTANT)
  t.match('(node.description?.logFormat ?? 0) >= 6', COMPARISON)
  t.strictSame(matching(CONSTANT), [])
  t.strictSame(matching(COMPARISON), NEGOTIATORS)
})

t.test('no feature has a branch for a format before the previous one', async t => {
  t.strictSame(
    matching(/\bisTooOld\b/),
    [
      'daemon/api/docker/containers/binds.ts',
      'manager/api/route/nodes.ts',
      'manager/nodes/dispatcher/dispatcher.ts',
      'manager/upgrade/convert.ts',
    ],
    'these files only convert, reject or report',
  )
})

t.test('the table describes the previous released format, and every row is used', async t => {
  const previous = RELEASES.find(({ logFormat }) => logFormat === LOG_FORMAT - 1)
  t.has(previous, PREVIOUS_FORMAT)
  const isUsed = (feature: string): boolean =>
    matching(new RegExp(`(supports|mayWrite|requireFeature)\\([^']*'${feature}'`)).length > 0
  t.strictSame(
    Object.keys(NEW_FEATURES).filter(feature => !isUsed(feature)),
    [],
  )
})
