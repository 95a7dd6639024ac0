// Goal: the users' pages and the CLI's help use the glossary's word for each concept.
// Method: search them for the words that the glossary replaces, including in quoted output.
import t from 'tap'
import { readFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { manualPages } from '../manual/site/pages.ts'
import { builtCommands } from '../support/built-commands.ts'

const root = resolve(import.meta.dirname, '../..')
const CONTRIBUTOR_PAGE = /^docs\/(contributing|design|decisions)\//
/** The index also lists the contributors' pages, after those for users. */
const CONTRIBUTOR_SECTIONS = /^## Contributing$[^]*/m

/** Maps each term to its synonyms, except those with other common meanings, such as "site". */
const RETIRED: Readonly<Record<string, RegExp>> = {
  'roll back': /\b(?:(?:fall(?:s|ing|en)?|fell) ?backs?|revert\w*)\b/gi,
  'automatic rollback':
    /\b(?:undone automatically|automatic(?:ally)? undo\w*|failure is (?:not )?undone)\b/gi,
  cancel: /\b(?:abort|abandon)\w*/gi,
  deploy: /\bdeployments?\b/gi,
  'last working revision': /\b(?:known[ -]good|(?:stable|good) revision|working version)\b/gi,
  task: /\bpods?\b/gi,
}

/** Each exception has its reason as the key. */
const EXCEPTIONS: Readonly<Record<string, RegExp>> = {
  'the name of a command': /\b(?:service|git) revert\b|^Usage: revert\b|\[`?revert`?(?=\])/g,
  'the name of an event, or a key or value in JSON or a metric':
    /`reverted`|`Abandoned`|\(promoted, reverted\)|-abandoned\b|\(won, lost, aborted\)/g,
  'a certificate, which has nothing to do with rollbacks':
    /\bfallback(?: certificate|\.skein\.invalid)/gi,
  'the target of a link': /\]\([^)]*\)/g,
}

/** Returns each retired word in the text, with the term to use instead. */
function retiredWords(text: string): readonly string[] {
  const prose = Object.values(EXCEPTIONS).reduce(
    (rest, exception) => rest.replaceAll(exception, '…'),
    text.replaceAll(/\s+/g, ' '),
  )
  return Object.entries(RETIRED).flatMap(([term, synonyms]) =>
    [...prose.matchAll(synonyms)].map(([word]) => `"${word}" instead of "${term}"`),
  )
}

t.test('finds a retired word across lines, but not in an exception', async t => {
  t.same(retiredWords('It falls\nback, unless you run `skein service revert`.'), [
    '"falls back" instead of "roll back"',
  ])
})

t.test("the users' pages", async t => {
  const pages = ['README.md', ...manualPages(root)].filter(page => !CONTRIBUTOR_PAGE.test(page))
  const found = pages.flatMap(page => {
    const text = readFileSync(join(root, page), 'utf8')
    const forUsers = page === 'docs/README.md' ? text.replace(CONTRIBUTOR_SECTIONS, '') : text
    return retiredWords(forUsers).map(fault => `${page}: ${fault}`)
  })
  t.same(found, [], 'use the terms of docs/reference/glossary.md')
})

t.test("the CLI's help", async t => {
  const found = (await builtCommands()).flatMap(({ path, entry, command }) =>
    retiredWords(`${command.helpInformation()} ${entry.summary}`).map(
      fault => `skein ${path}: ${fault}`,
    ),
  )
  t.same(found, [], 'use the terms of docs/reference/glossary.md')
})
