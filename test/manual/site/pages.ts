// Converts the repository's Markdown files to the pages of the static site. The site must work
// without the repository, so every file or directory that a page links to becomes a page too.
import { readFileSync, readdirSync, statSync } from 'node:fs'
import { basename, dirname, extname, join, relative } from 'node:path/posix'

export const INDEX = 'docs/README.md'

const IMAGE = /\.(png|svg|jpe?g|gif|webp)$/
/** Matches code first, so that links and comments inside code are left unchanged. */
const CODE_COMMENT_OR_LINK =
  /^ *(`{3,})[^]*?^ *\1 *$|(`+)[^`][^]*?\2|(<!--[^]*?-->)|\]\((?![a-z]+:)([^)#\s]+)(#[^)\s]*)?\)/gm
/** Languages for syntax highlighting, keyed by file extension. */
const LANGUAGES: Readonly<Record<string, string>> = {
  '.json': 'json',
  '.sh': 'sh',
  '.ts': 'ts',
  '.xml': 'xml',
  '.yaml': 'yaml',
  '.yml': 'yaml',
}

export interface SidebarSection {
  readonly text: string
  readonly collapsed: boolean
  readonly items: readonly SidebarItem[]
}

export interface SidebarItem {
  readonly text: string
  readonly link: string
  readonly collapsed?: boolean
  readonly items?: readonly SidebarItem[]
}

/** Returns the paths of all Markdown files in docs/, relative to the repository. */
export function manualPages(root: string): readonly string[] {
  return readdirSync(join(root, 'docs'), { recursive: true, encoding: 'utf8' })
    .filter(file => file.endsWith('.md'))
    .map(file => join('docs', file))
}

/**
 * Returns the site's source files, keyed by their path in the site.
 * @throws {Error} listing all links whose target does not exist in the repository
 */
export function siteSources(root: string): ReadonlyMap<string, string | Buffer> {
  const sources = new Map<string, string | Buffer>()
  const broken: string[] = []
  // The loop also visits the targets that it adds.
  const paths = new Set(manualPages(root))
  for (const path of paths) {
    const page = sitePath(path)
    if (IMAGE.test(path)) {
      sources.set(page, readFileSync(join(root, path)))
      continue
    }
    const isDirectory = statSync(join(root, path)).isDirectory()
    const markdown = isDirectory ? directoryPage(root, path) : filePage(root, path)
    const convert = (link: string): string => {
      const target = join(isDirectory ? path : dirname(path), link).replace(/\/$/, '')
      if (target.startsWith('..') || !statSync(join(root, target), { throwIfNoEntry: false }))
        broken.push(`${path}: ${link}`)
      else paths.add(target)
      return `./${relative(dirname(page), sitePath(target))}`
    }
    sources.set(page, convertLinks(markdown, convert))
  }
  if (broken.length > 0) throw new Error(`links to missing files:\n  ${broken.join('\n  ')}`)
  return sources
}

/**
 * Returns a section for each heading of the index, with the first link of each list item.
 * @param pages the manual's pages. Those in a directory `NAME/` are nested below `NAME.md`.
 */
export function sidebarOf(index: string, pages: readonly string[]): readonly SidebarSection[] {
  return index
    .split(/^## /m)
    .slice(1)
    .map((section, position) => ({
      text: section.slice(0, section.indexOf('\n')),
      // VitePress also expands the section of the current page.
      collapsed: position >= 2,
      items: [...section.matchAll(/^- \[([^\]]+)\]\(([^)]+)\)/gm)].map(([, text = '', link = '']) =>
        sidebarItem(text, join('docs', link), pages),
      ),
    }))
}

function sidebarItem(text: string, path: string, pages: readonly string[]): SidebarItem {
  const link = `/${sitePath(path)}`
  const items = pages
    .filter(page => `${dirname(page)}.md` === path)
    .toSorted()
    .map(page => sidebarItem(basename(page, '.md'), page, pages))
  return items.length === 0 ? { text, link } : { text, link, collapsed: true, items }
}

/** Maps a path in the repository to the path of its page or image in the site. */
export function sitePath(path: string): string {
  if (path === INDEX) return 'index.md'
  const moved = path.startsWith('docs/') ? path.slice('docs/'.length) : join('repository', path)
  return path.endsWith('.md') || IMAGE.test(path) ? moved : `${moved}.md`
}

/** Replaces the targets of relative links, and removes comments, which the site would display. */
function convertLinks(markdown: string, convert: (link: string) => string): string {
  return markdown.replace(
    CODE_COMMENT_OR_LINK,
    (match, _fence, _ticks, comment?: string, link?: string, anchor: string = '') => {
      if (comment !== undefined) return ''
      return link === undefined ? match : `](${convert(link)}${anchor})`
    },
  )
}

function filePage(root: string, path: string): string {
  const text = readFileSync(join(root, path), 'utf8')
  if (path.endsWith('.md')) return text
  const longest = Math.max(2, ...(text.match(/`+/g) ?? []).map(ticks => ticks.length))
  const fence = '`'.repeat(longest + 1)
  return `# ${path}\n\n${fence}${LANGUAGES[extname(path)] ?? ''}\n${text.trimEnd()}\n${fence}\n`
}

function directoryPage(root: string, path: string): string {
  const names = readdirSync(join(root, path)).filter(
    name => !name.startsWith('.') && name !== 'node_modules',
  )
  return `# ${path}/\n\n${names.map(name => `- [${name}](${name})\n`).join('')}`
}
