// Finds the shell scripts in the TypeScript sources, and the commands in a script.
import { readFileSync } from 'node:fs'
import { dirname, resolve } from 'node:path'
import { type ESTree, parseSync, Visitor } from 'vite'

/** The functions that add the program check to a script, and the position of that argument. */
const RUNNERS: Readonly<Record<string, number>> = {
  shellCommand: 0,
  withProgramCheck: 0,
  runScript: 2,
  asRoot: 1,
  runRemoteScript: 2,
  startScript: 1,
  '.script': 1,
}
const KEYWORDS = String.raw`\b(?:if|then|elif|else|while|until|do|exec|run)|!|\{|-exec(?:dir)?`
/** Programs that run their arguments, with the options that come first. */
const LAUNCHERS = String.raw`\b(?:xargs|timeout|env|nice)(?: (?:-s \w+|-\S+|\d+|"[^"]*"|\w+=\S*))*`
const NESTED = String.raw`(?:-e?c|\btrap|\bscript=|\brename=) ?['"]`
const START = String.raw`^|[;|&\x60]|(?<![\\(])\(|(?<!\$\([^()]*)\) |(?:${KEYWORDS}|${LAUNCHERS}) |${NESTED}`
const ASSIGNMENTS = String.raw`(?:\w+=(?:"[^"$]*"|"\$\w+"|[^\s"'$(;]*) +)*`
const COMMAND = new RegExp(
  String.raw`(?<=(?:${START})\s*${ASSIGNMENTS})(?<![\w-])[a-z][\w-]*(?=[\s;'"]|$)|(?<=\$\()[a-z][\w-]*`,
  'gm',
)
/** Text that is not shell code: comments, programs for awk and Node.js, messages and patterns. */
const NOT_CODE = [
  /^\s*#.*/gm,
  /(?<=\bawk (?:-v \w+="[^\n]*?" )?)(?:'[^']*'|"[^"]*")/g,
  /(?<=\$NODE" -e )'[^']*'/g,
  /(?<=\b(?:say|fail|echo|sed(?: -\w)?|grep(?: -\w+)?)\s+)(?:'[^']*'|"(?:[^"$]|\$(?!\())*")/g,
  /(?<=\bfail )"[^"]*"/g,
  /(?<=^ *|\bin )(?:[\w'-]+ \| )+[\w-]+(?=\))/gm,
  /\*'[a-z ]+'\*| = '[^']*'/g,
  /^[A-Z]+='.*'$/gm,
  /<<END\n[^]*?\nEND/g,
  /\\\n/g,
]
const BUILT_IN =
  `break case cd command continue do done echo elif else esac eval exec exit export false fi for
  if kill printf pwd read return set sh shift test then trap true umask unset until wait while`.split(
    /\s+/,
  )

/** Returns the programs that a script calls, without built-in commands and its own functions. */
export function commandsOf(script: string): readonly string[] {
  const code = NOT_CODE.reduce((text, pattern) => text.replace(pattern, '_'), script)
  return [...new Set(code.match(COMMAND))].filter(
    name => !BUILT_IN.includes(name) && !code.includes(`${name}() {`),
  )
}

/**
 * Returns the scripts that a file passes to the runners. A script that is assembled at run time
 * appears as all of its possible parts, and a value that is unknown appears as `_`.
 */
export function scriptsIn(file: string): readonly string[] {
  const { program, constants } = parse(file)
  const runners = { ...RUNNERS }
  const scripts = new Set<string>()
  const enclosing: { name: string; params: readonly ESTree.Node[] }[] = []
  const visitor = new Visitor({
    FunctionDeclaration: ({ id, params }) => void enclosing.push({ name: id?.name ?? '', params }),
    'FunctionDeclaration:exit': () => void enclosing.pop(),
    VariableDeclarator({ id, init }) {
      if (id.type === 'Identifier' && init?.type === 'ArrowFunctionExpression')
        enclosing.push({ name: id.name, params: init.params })
    },
    'VariableDeclarator:exit'({ id, init }) {
      if (id.type === 'Identifier' && init?.type === 'ArrowFunctionExpression') enclosing.pop()
    },
    CallExpression({ callee, arguments: args }) {
      const name =
        callee.type === 'MemberExpression' ? `.${nameOf(callee.property)}` : nameOf(callee)
      const given = Object.hasOwn(runners, name) ? args[runners[name] ?? 0] : undefined
      const script = given?.type === 'ArrayExpression' ? given.elements[0] : given
      if (!script) return
      // A function that passes its parameter on is a runner too.
      const caller = enclosing.at(-1)
      const at = caller?.params.findIndex(each => nameOf(each) && nameOf(each) === nameOf(script))
      if (caller && at !== undefined && at >= 0) runners[caller.name] = at
      else scripts.add(textOf(script, constants))
    },
  })
  // A function may be called before its declaration.
  visitor.visit(program)
  visitor.visit(program)
  return [...scripts]
}

/** Returns the possible values of a name. */
type Constants = (name: string) => string

function parse(file: string): { program: ESTree.Program; constants: Constants } {
  const { program } = parseSync(file, readFileSync(file, 'utf8'))
  const values: [string, () => string][] = []
  const resolving = new Set<string>()
  const constants: Constants = name => {
    if (resolving.has(name)) return '_'
    resolving.add(name)
    const texts = values.filter(([each]) => each === name).map(([, text]) => text())
    resolving.delete(name)
    return texts.join('\n') || '_'
  }
  new Visitor({
    VariableDeclarator({ id, init }) {
      const names = id.type === 'ArrayPattern' ? id.elements : [id]
      for (const each of names)
        if (each && init) values.push([nameOf(each), () => textOf(init, constants)])
    },
    ImportDeclaration({ source, specifiers }) {
      const from = resolve(dirname(file), source.value)
      for (const { local } of source.value.startsWith('.') ? specifiers : [])
        values.push([local.name, () => parse(from).constants(local.name)])
    },
  }).visit(program)
  return { program, constants }
}

function textOf(node: ESTree.Node | null, constants: Constants): string {
  const all = (nodes: readonly (ESTree.Node | null)[], separator = '\n'): string =>
    nodes.map(each => textOf(each, constants)).join(separator)
  const template = ({ quasis, expressions }: ESTree.TemplateLiteral, form: 'raw' | 'cooked') =>
    quasis.map(({ value }, at) => `${value[form]}${all(expressions.slice(at, at + 1))}`).join('')
  if (node?.type === 'Literal') return typeof node.value === 'string' ? node.value : '0'
  if (node?.type === 'Identifier') return constants(node.name)
  if (node?.type === 'TemplateLiteral') return template(node, 'cooked')
  if (node?.type === 'TaggedTemplateExpression') return template(node.quasi, 'raw')
  if (node?.type === 'ConditionalExpression') return all([node.consequent, node.alternate])
  if (node?.type === 'ArrayExpression') return all(node.elements)
  if (node?.type === 'ArrowFunctionExpression') return all([node.body])
  if (node?.type === 'ObjectExpression')
    return all(node.properties.map(each => (each.type === 'Property' ? each.value : null)))
  if (node?.type === 'MemberExpression' && node.computed) return all([node.object])
  if (node?.type !== 'CallExpression') return '_'
  if (node.callee.type !== 'MemberExpression') return all([node.callee])
  const isLines = nameOf(node.callee.property) === 'join' && all(node.arguments) === '\n'
  return isLines ? all([node.callee.object]) : '_'
}

const nameOf = (node: ESTree.Node): string => (node.type === 'Identifier' ? node.name : '')
