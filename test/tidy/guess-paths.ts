// Finds the code that could guess what an application means, and the calls that lead to it. The
// unit is a top-level declaration, so a module may hold both a guess and code that is free of one.
import { posix } from 'node:path'
import { type ESTree, parseSync, Visitor } from 'vite'

/** The fields that hold a container's variables, its command's words and its output. */
const APPLICATION_TEXT = new Set(['env', 'args', 'lastLines', 'logTail'])
const PRODUCT = /postgres|mysql|mariadb|mongo|redis|valkey|rabbitmq|nginx|kafka|elastic|arbiter/i

interface Declaration {
  /** Declarations that this one refers to, as `FILE#NAME`. */
  readonly uses: readonly string[]
  readonly mayGuess: boolean
}

/**
 * Returns a chain of references for each declaration that may guess and that `roots` reach.
 * @param read returns the source of a file, or undefined if it is not to be searched
 * @param stops declarations that are not followed
 */
export function guessPaths(
  roots: readonly string[],
  read: (file: string) => string | undefined,
  stops: ReadonlySet<string> = new Set(),
): readonly (readonly string[])[] {
  const files = new Map<string, ReadonlyMap<string, Declaration>>()
  const declarationsIn = (file: string): ReadonlyMap<string, Declaration> => {
    if (!files.has(file)) files.set(file, declarationsOf(file, read(file) ?? ''))
    return files.get(file) ?? new Map()
  }
  const paths = new Map(
    roots.flatMap(file => [...declarationsIn(file).keys()]).map(id => [id, [id]]),
  )
  const found: string[][] = []
  for (const [id, path] of paths) {
    const declaration = declarationsIn(id.split('#')[0] ?? '').get(id)
    if (!declaration || stops.has(id)) continue
    if (declaration.mayGuess) found.push(path)
    for (const next of declaration.uses) if (!paths.has(next)) paths.set(next, [...path, next])
  }
  return found
}

function declarationsOf(file: string, source: string): ReadonlyMap<string, Declaration> {
  const { program } = parseSync(file, source)
  const scope = new Map<string, string>()
  const bodies = new Map<string, ESTree.Node>()
  for (const statement of program.body) {
    if (statement.type === 'ImportDeclaration') {
      const from = posix.join(posix.dirname(file), statement.source.value)
      for (const each of statement.specifiers)
        if (each.type === 'ImportSpecifier' && each.imported.type === 'Identifier')
          scope.set(each.local.name, `${from}#${each.imported.name}`)
    }
    const node = statement.type === 'ExportNamedDeclaration' ? statement.declaration : statement
    const isNamed = node?.type === 'FunctionDeclaration' || node?.type === 'ClassDeclaration'
    for (const each of node?.type === 'VariableDeclaration'
      ? node.declarations
      : isNamed
        ? [node]
        : [])
      if (each.id?.type === 'Identifier') {
        scope.set(each.id.name, `${file}#${each.id.name}`)
        bodies.set(`${file}#${each.id.name}`, each)
      }
  }
  const [names, signs]: [ESTree.Node[], ESTree.Node[]] = [[], []]
  const isText = (key: ESTree.Node): boolean =>
    key.type === 'Identifier' && APPLICATION_TEXT.has(key.name)
  new Visitor({
    Identifier: node => void names.push(node),
    MemberExpression: node => void (isText(node.property) && signs.push(node)),
    ObjectPattern: node =>
      void (
        node.properties.some(each => each.type === 'Property' && isText(each.key)) &&
        signs.push(node)
      ),
    Literal: node => void (PRODUCT.test(node.raw ?? '') && signs.push(node)),
  }).visit(program)
  return new Map(
    [...bodies].map(([id, { start, end }]) => {
      const isInside = (node: ESTree.Node): boolean => node.start >= start && node.end <= end
      const uses = names
        .filter(isInside)
        .flatMap(node => scope.get((node as { name: string }).name) ?? [])
      return [id, { uses, mayGuess: signs.some(isInside) }]
    }),
  )
}
