// Goal: a screen's stylesheet, which stays loaded after the user has left, styles no other screen.
// Method: every selector must require a class that only the stylesheet's own modules assign.
import { globSync, readFileSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import t from 'tap'
import { parseAst } from 'vite'

const WEB = resolve(import.meta.dirname, '../../web')
const files = (pattern: string): readonly string[] => globSync(pattern, { cwd: WEB })
const read = (file: string): string => readFileSync(join(WEB, file), 'utf8')

/** Returns the selectors that are not nested in another, without the arguments of `:not()` etc. */
function selectorsOf(css: string): readonly string[] {
  const open: string[] = []
  const selectors: string[] = []
  for (const [, text = '', end] of css.replace(/\/\*.*?\*\//gs, '').matchAll(/([^{};]*)([{};])/g)) {
    if (end === '}') open.pop()
    if (end !== '{') continue
    let head = text.trim().replace(/:has\(([^(),]*)\)/g, ' $1')
    while (/\([^()]*\)/.test(head)) head = head.replace(/\([^()]*\)/g, '')
    if (!head.startsWith('@') && open.every(each => /^@(?!keyframes)/.test(each)))
      selectors.push(...head.split(',').map(each => each.trim()))
    open.push(head)
  }
  return selectors
}

const classesIn = (selector: string): readonly string[] => selector.match(/(?<=\.)[\w-]+/g) ?? []

interface SyntaxNode {
  readonly type?: string
  readonly name?: string | SyntaxNode
  readonly key?: SyntaxNode
  readonly left?: { readonly property?: SyntaxNode }
  readonly cooked?: string
  readonly value?: unknown
}

/** Returns the words of the strings in each `class` or `className` attribute or property. */
function assignedClasses(value: unknown, isClass = false): readonly string[] {
  if (typeof value !== 'object' || value === null) return []
  const node = value as SyntaxNode
  const text = node.type === 'Literal' ? node.value : node.cooked
  if (typeof text === 'string') return isClass ? text.split(/\s+/) : []
  const target = node.type === 'JSXAttribute' ? node.name : (node.key ?? node.left?.property)
  const assigns =
    typeof target === 'object' && (target.name === 'class' || target.name === 'className')
  return Object.values(node).flatMap(child => assignedClasses(child, isClass || assigns))
}

const modules = files('**/*.{ts,tsx}').map(file => {
  const source = read(file)
  const paths = source.matchAll(/(?:from|import) '(\.[^']+)'/g)
  return {
    file,
    imports: [...paths].map(([, path = '']) => join(dirname(file), path)),
    classes: new Set(
      assignedClasses(parseAst(source, { lang: file.endsWith('x') ? 'tsx' : 'ts' })),
    ),
  }
})
const sharedClasses = new Set(
  files('style/*.css').map(read).flatMap(selectorsOf).flatMap(classesIn),
)

/** A stylesheet belongs to its directory. That of a shared part also belongs to the part's users. */
function ownsClass(sheet: string, name: string): boolean {
  const parts = modules.filter(
    ({ imports }) => sheet.startsWith('parts/') && imports.includes(sheet),
  )
  const loaders = [sheet, ...parts.map(({ file }) => file)]
  const users = modules.filter(({ classes }) => classes.has(name))
  return (
    !sharedClasses.has(name) &&
    users.length > 0 &&
    users.every(
      ({ file, imports }) =>
        dirname(file) === dirname(sheet) || imports.some(each => loaders.includes(each)),
    )
  )
}

const leaks = (sheet: string, css: string): readonly string[] =>
  selectorsOf(css).filter(selector => !classesIn(selector).some(name => ownsClass(sheet, name)))

t.test('every selector outside web/style requires a class of its own screen', async t => {
  const sheets = files('{screens,parts}/**/*.css')
  t.ok(sheets.length > 0)
  for (const sheet of sheets) t.same(leaks(sheet, read(sheet)), [], sheet)
})

t.test('the check finds selectors that can match on another screen', async t => {
  const css = `.editor .code, .code, p, .notice, .unused, a:not(.editor) { top: 0 }
    .editor { b { top: 0 } }
    @media (width < 1rem) { .field { top: 0 } }`
  const found = leaks('screens/stacks/editor.css', css)
  t.same(found, ['.code', 'p', '.notice', '.unused', 'a:not', '.field'])
})
