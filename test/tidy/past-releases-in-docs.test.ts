// Goal: the manual describes the current version. Only the release notes and the upgrade page
// mention Skein's earlier releases.
// Method: search every section of every page for release numbers, and for phrases such as "an
// earlier release".
// @see docs/contributing/write-the-manual.md
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { manualPages } from '../manual/site/pages.ts'
import { RELEASES } from '../released/releases.ts'

const ROOT = join(import.meta.dirname, '../..')
const UPGRADE_PAGE = 'docs/operations/upgrade.md'
const RELEASE_NOTES = 'docs/start/release-notes.md'
const CONTRIBUTOR_PAGE = /^(?:docs\/(?:contributing|design|decisions)\/|CONTRIBUTING|SECURITY)/

/** These sections may speak of earlier releases in general, but name none. Grouped by the reason. */
const GENERAL = {
  'the rules for any two releases': [
    'docs/contributing/testing.md: Released versions',
    'docs/decisions/0015-finishing-an-upgrade.md: Question',
    'docs/decisions/0015-finishing-an-upgrade.md: Consequences',
  ],
}

const NUMBERS = RELEASES.map(({ version }) => RegExp.escape(version.replace(/\.\d+$/, ''))).join(
  '|',
)
/** Matches "a 0.4 leader" and "v0.5.0", but not "10.0.1.2", "0.5 s", "(0.3–0.5)" or `0.5`. */
const RELEASE_NUMBER = new RegExp(
  String.raw`(?<![\w.=\`–-]|(?:cpus|target): )v?(?:${NUMBERS})(?:\.\d+)?(?![\w–]|\.\d| ?(?:m?s|CPUs?)\b| ?%| {2})`,
  'g',
)
const PHRASE =
  /\b(?:earlier|older|previous|past) (?:Skein\b|releases?\b|versions? of Skein)|\breleases? before\b/gi
/** Matches "since 0.7" for any release, and words that imply a cluster from another release. */
const UPGRADE_STATE =
  /\b(?:skein|release|version|before|since|from|to|runs?|running|an?) 0\.\d\b(?!\.\d| (?:m?s|%))|\bupgraded cluster|\bfinish(?:ed| the) upgrade|\bupgrade is (?:not )?finished/gi

/** Returns the matches in a text, which may span lines, each with a few words around it. */
function mentions(text: string, pattern: RegExp): readonly string[] {
  const prose = text.replaceAll(/\n */g, ' ')
  return [...prose.matchAll(pattern)].map(({ index }) =>
    prose.slice(Math.max(0, index - 30), index + 40),
  )
}

const read = (page: string): string => readFileSync(join(ROOT, page), 'utf8')
const sections = [...readdirSync(ROOT).filter(file => file.endsWith('.md')), ...manualPages(ROOT)]
  .filter(page => page !== UPGRADE_PAGE && page !== RELEASE_NOTES)
  .flatMap(page =>
    read(page)
      .split(/^##+ /m)
      .map(text => ({ name: `${page}: ${text.split('\n', 1)[0]}`, text })),
  )
const general = Object.values(GENERAL).flat()

function search(pattern: RegExp, isExempt = (_name: string) => false): readonly string[] {
  return sections
    .filter(({ name }) => !isExempt(name))
    .flatMap(({ name, text }) => mentions(text, pattern).map(found => `${name}: ${found}`))
}

t.test('release numbers are told apart from other numbers', async t => {
  for (const text of ['A 0.4 leader drops it.', '| 0.5 | a move |', 'Not before\n0.6.', 'v0.3.0'])
    t.equal(mentions(text, RELEASE_NUMBER).length, 1, text)
  for (const text of ['0.3 s (0.3–0.5)', '10.0.1.2', '0.6 %', 'cpus: 0.5,', 'restic 0.14'])
    t.strictSame(mentions(text, RELEASE_NUMBER), [], text)
})

t.test('no other page names an earlier release', async t => {
  t.ok(sections.length > 500, `${sections.length} sections`)
  t.strictSame(search(RELEASE_NUMBER), [], `move it to ${UPGRADE_PAGE} or ${RELEASE_NOTES}`)
})

t.test('no other page refers to earlier releases in words', async t => {
  t.strictSame(
    search(PHRASE, name => general.includes(name)),
    [],
    'describe the data by its shape, and call a peer that has not been upgraded "outdated"',
  )
})

t.test("the users' pages do not depend on the state of an upgrade", async t => {
  t.strictSame(
    search(UPGRADE_STATE, name => CONTRIBUTOR_PAGE.test(name)),
    [],
  )
})

t.test('every listed section still needs its exception', async t => {
  const mentioning = sections.filter(({ text }) => mentions(text, PHRASE).length > 0)
  t.strictSame(
    general.filter(name => !mentioning.some(section => section.name === name)),
    [],
  )
})

t.test('the upgrade page has the steps from one release only', async t => {
  const steps = [...read(UPGRADE_PAGE).matchAll(/^#+ From (\S+) to /gm)].map(([, from]) => from)
  t.strictSame(steps, [RELEASES.at(-1)?.version.replace(/\.\d+$/, '')])
})
