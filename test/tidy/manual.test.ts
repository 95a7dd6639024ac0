// Goal: the manual matches the program. Generated pages are up to date, links are valid, and every
// `skein` command line uses existing commands and flags.
// Method: regenerate the pages and compare them, parse the Markdown, and look up each command line
// in the CLI's declarations.
import t from 'tap'
import { existsSync, readFileSync, readdirSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { PROBLEM_CODES } from '../../services/status/problem.ts'
import { unknownNames } from '../manual/command-lines.ts'
import { PAGES, pagePath } from '../manual/pages.ts'
import { INDEX, manualPages, sidebarOf, sitePath } from '../manual/site/pages.ts'
import { builtCommands } from '../support/built-commands.ts'

const root = resolve(import.meta.dirname, '../..')
const pages = [...readdirSync(root).filter(file => file.endsWith('.md')), ...manualPages(root)]
const read = (page: string): string => readFileSync(join(root, page), 'utf8')
const sidebar = sidebarOf(read(INDEX), manualPages(root))

/** The directory in docs/ for each section of the index. */
const SECTIONS: Readonly<Record<string, string>> = {
  Start: 'start',
  Guide: 'guide',
  'How-to guides': 'how-to',
  Workloads: 'workloads',
  Operations: 'operations',
  Reference: 'reference',
  Contributing: 'contributing',
  Design: 'design',
  'Decision records': 'decisions',
}

for (const [name, page] of Object.entries(PAGES))
  t.test(`docs/${name} is up to date`, async t => {
    t.equal(
      readFileSync(pagePath(name), 'utf8'),
      await page(),
      'to regenerate it, run: npm run docs',
    )
  })

t.test('every page of the command reference is generated', async t => {
  t.same(
    readdirSync(pagePath('reference/commands')).filter(
      file => !(`reference/commands/${file}` in PAGES),
    ),
    [],
  )
})

t.test('links point to existing files and headings', async t => {
  const headings = (page: string): readonly string[] =>
    [...read(page).matchAll(/^#+ (.+)$/gm)].map(([, text = '']) => anchorOf(text))
  const broken = pages.flatMap(page =>
    [...read(page).matchAll(/\]\((?!https?:)([^)#\s]*)(?:#([^)\s]+))?\)/g)]
      .filter(([, path = '', anchor]) => {
        const target = path === '' ? page : join(dirname(page), path)
        if (!existsSync(join(root, target))) return true
        return anchor !== undefined && target.endsWith('.md') && !headings(target).includes(anchor)
      })
      .map(([link]) => `${page}: ${link}`),
  )
  t.same(broken, [])
})

t.test(`${INDEX} lists every page`, async t => {
  const listed = sidebar
    .flatMap(({ items }) => items)
    .flatMap(item => [item, ...(item.items ?? [])])
    .map(({ link }) => link)
  t.same(
    manualPages(root).filter(page => page !== INDEX && !listed.includes(`/${sitePath(page)}`)),
    [],
  )
})

t.test('each page is in the directory of its section', async t => {
  const misplaced = sidebar.flatMap(({ text, items }) =>
    items
      .map(({ link }) => link)
      .filter(link => !link.startsWith('/repository/') && dirname(link) !== `/${SECTIONS[text]}`),
  )
  t.same(misplaced, [])
})

t.test('the JSON page lists every problem code', async t => {
  const page = read('docs/reference/json-output.md')
  t.same(
    Object.keys(PROBLEM_CODES).filter(code => !page.includes(`\`${code}\``)),
    [],
  )
})

t.test('source files that the docs mention exist', async t => {
  const missing = pages.flatMap(page =>
    [...read(page).matchAll(/`((?:[\w.-]+\/)+[\w.-]+\.(?:ts|tsx|mjs|proto|yml))`/g)]
      .map(([, path = '']) => path)
      .filter(path => existsSync(join(root, path.split('/')[0] ?? '')))
      .filter(path => !existsSync(join(root, path)))
      .map(path => `${page}: ${path}`),
  )
  t.same(missing, [])
})

t.test('command lines use existing commands and flags', async t => {
  const commands = await builtCommands()
  const wrong = pages.flatMap(page =>
    [...read(page).matchAll(/^(?:h\d# |\$ )?(skein [a-z].*)$/gm)].flatMap(([, line = '']) =>
      unknownNames(line, commands).map(fault => `${page}: ${line}: ${fault}`),
    ),
  )
  t.same(wrong, [])
})

/** Returns the anchor that GitHub generates for a heading. */
function anchorOf(heading: string): string {
  return heading
    .toLowerCase()
    .replace(/[^\p{L}\p{N}\s_-]/gu, '')
    .replaceAll(' ', '-')
}
