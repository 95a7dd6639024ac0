// Finds code that depends on English wording: comparisons or searches in which either the value's
// name suggests a message, or the pattern contains several words.
import { type ESTree, parseSync, Visitor } from 'vite'
import type { StopCause } from '../../services/task/stop-cause.ts'

const MESSAGE =
  /^(message|error|err|details?|cause|why|problem|warning|summary|blockedBy|obstacle)$|[a-z](Message|Error)$/
const STRING_SEARCH =
  /^(includes|startsWith|endsWith|indexOf|lastIndexOf|match|matchAll|search|replace|replaceAll|split)$/
const WORDS = /[a-z]{2}:? \(?[a-z]{2}/
/** A `cause` that is compared with one of these is a code. */
const STOP_CAUSES: readonly StopCause[] = [
  'exit',
  'joined',
  'lost',
  'drain',
  'unfit',
  'move',
  'update',
  'volume',
  'backup',
]

/** @returns the line of each match */
export function proseMatchLines(name: string, source: string): readonly number[] {
  const { program, errors } = parseSync(name, source)
  if (errors.length > 0) throw new Error(`cannot parse ${name}: ${errors[0]?.message}`)
  const found: ESTree.Node[] = []
  new Visitor({
    Literal(node) {
      if ('regex' in node && WORDS.test(node.regex.pattern)) found.push(node)
    },
    BinaryExpression(node) {
      const { operator, left, right } = node
      if (STOP_CAUSES.some(code => code === textOf(right))) return
      if (/^[=!]==$/.test(operator) && isMessage(left) && isConstant(right) && !isOneof(left))
        found.push(node)
    },
    CallExpression(node) {
      const {
        callee,
        arguments: [first],
      } = node
      if (callee.type !== 'MemberExpression' || !first) return
      const method = nameOf(callee)
      if (method === 'test' || method === 'exec') {
        if (isMessage(first)) found.push(node)
      } else if (STRING_SEARCH.test(method) && textOf(first) !== '\n') {
        // Searching a message for a value, such as an ID, works regardless of the wording.
        const isPattern = isConstant(first) || first.type === 'Literal'
        if ((isPattern && isMessage(callee.object)) || WORDS.test(textOf(first))) found.push(node)
      }
    },
  }).visit(program)
  return [...new Set(found.map(({ start }) => source.slice(0, start).split('\n').length))]
}

function isMessage(node: ESTree.Node): boolean {
  if (node.type === 'ChainExpression') return isMessage(node.expression)
  if (node.type === 'LogicalExpression') return isMessage(node.left)
  if (node.type !== 'CallExpression') return MESSAGE.test(nameOf(node))
  const [callee, [first]] = [nameOf(node.callee), node.arguments]
  return callee === 'messageOf' || (callee === 'String' && first !== undefined && isMessage(first))
}

/** Session frames have a protobuf `oneof` named `message`, which is not prose. */
function isOneof(node: ESTree.Node): boolean {
  return node.type === 'MemberExpression' && nameOf(node.object) === 'received'
}

/** Whether the node is a non-empty string or the name of an upper-case constant. */
function isConstant(node: ESTree.Node): boolean {
  return textOf(node) !== '' || (node.type === 'Identifier' && /^[A-Z_]+$/.test(node.name))
}

function nameOf(node: ESTree.Node): string {
  if (node.type === 'MemberExpression') return nameOf(node.property)
  return node.type === 'Identifier' || node.type === 'PrivateIdentifier' ? node.name : ''
}

function textOf(node: ESTree.Node): string {
  if (node.type === 'TemplateLiteral') return node.quasis.map(({ value }) => value.raw).join('_')
  return node.type === 'Literal' && typeof node.value === 'string' ? node.value : ''
}
