import {
  type Document,
  isCollection,
  isScalar,
  Lexer,
  LineCounter,
  Parser,
  type ParsedNode,
  visit,
  type YAMLError,
} from 'yaml'
import { COMPOSE_LIMITS, limitExceededMessage } from '../limits.ts'
import { ComposeDiagnostics, type FilePosition } from './diagnostics.ts'
import { lenientComposer, lenientLexer } from './lenient-yaml.ts'

/**
 * Maximum depth of the parser's token stack; each nesting level uses two or three tokens. The limit
 * prevents a stack overflow in the recursive YAML composer.
 */
const OPEN_TOKENS_MAX = 200

/**
 * Unicode spaces that YAML treats as ordinary characters. They are often pasted from web pages and
 * word processors.
 */
const UNICODE_SPACE = '\u00a0\u2000-\u200b\u202f\u205f\u3000\ufeff'
const UNICODE_SPACE_INDENT = new RegExp(
  `^[ \\t-]*[${UNICODE_SPACE}]|^[^#'"\\n]*:[${UNICODE_SPACE}]`,
  'm',
)
const UNICODE_SPACE_AT_EDGE = new RegExp(
  `^[${UNICODE_SPACE}]|[${UNICODE_SPACE}]$|:[${UNICODE_SPACE}]`,
)
const UNICODE_SPACE_MESSAGE = 'found a non-breaking space; replace it with a regular space'

export type YamlDocument = Document.Parsed<ParsedNode>

/**
 * Tokens that start a collection or an item. They use several times as much memory as other tokens.
 */
const COLLECTION_STARTS: ReadonlySet<string> = new Set(['[', '{', '-', '?', ','])
const COLLECTION_TOKENS = 5
/** Invalid files up to this length are parsed a second time to locate the error. */
const SECOND_PARSE_MAX = 100_000

/**
 * A file's YAML documents, together with a function that converts offsets to line and column
 * numbers.
 */
export interface ParsedYamlFile {
  /**
   * The file's YAML documents. Empty documents are excluded, so the list is empty for a file that
   * contains only comments.
   */
  readonly documents: readonly YamlDocument[]
  readonly position: (offset: number) => FilePosition
}

/**
 * Parses a YAML file.
 * @returns undefined if the file is not valid YAML, in which case the error is recorded
 */
export function parseYaml(
  text: string,
  fileName: string,
  findings: ComposeDiagnostics,
  { uniqueKeys = false } = {},
): ParsedYamlFile | undefined {
  const lineCounter = new LineCounter()
  const position = (offset: number): FilePosition => {
    const { line, col } = lineCounter.linePos(offset)
    return { fileName, line, column: col }
  }
  const reportError = (offset: number, message: string): undefined =>
    findings.reportError(position(offset), message) as undefined
  lineCounter.addNewLine(0)
  if (text.length > COMPOSE_LIMITS.fileBytes.most)
    return reportError(0, limitExceededMessage('fileBytes'))
  findings.recordFile(fileName)
  findings.spend('files', 1, () => position(0))
  findings.spend('textBytes', text.length, () => position(0))
  const fence = /^\s*(```|~~~)/.exec(text)
  if (fence !== null)
    return reportError(
      fence[0].length - 3,
      `${fence[1]} is a Markdown code fence; remove it from the start and the end of the file`,
    )

  const parse = (lexer: Lexer, parser: Parser): readonly YamlDocument[] | undefined => {
    // The tree builder detects duplicate keys in linear time, whereas the parser's built-in check
    // takes quadratic time.
    const composer = lenientComposer(uniqueKeys)
    const documents: YamlDocument[] = []
    const here = (): FilePosition => position(parser.offset)
    for (const lexeme of lexer.lex(text)) {
      findings.spend('tokens', COLLECTION_STARTS.has(lexeme) ? COLLECTION_TOKENS : 1, here)
      for (const token of parser.next(lexeme)) documents.push(...composer.next(token))
      if (parser.stack.length > OPEN_TOKENS_MAX)
        return reportError(parser.offset, 'the file is nested too deeply')
    }
    for (const token of parser.end()) documents.push(...composer.next(token))
    return [...documents, ...composer.end()]
  }
  const documents = parse(lenientLexer(), new Parser(lineCounter.addNewLine))
  if (documents === undefined) return undefined
  const error = firstError(documents)
  if (error === undefined)
    return { documents: documents.filter(({ contents }) => !isEmptyDocument(contents)), position }

  const odd = UNICODE_SPACE_INDENT.exec(text)
  if (odd !== null) return reportError(odd.index + odd[0].length - 1, UNICODE_SPACE_MESSAGE)
  if (text.length > SECOND_PARSE_MAX) return reportError(error.pos[0], error.message)
  // Parse again with strict indentation. Otherwise an unclosed quote or bracket is reported far
  // below the line where it opens.
  const strict = firstError(parse(new Lexer(), new Parser()) ?? []) ?? error
  const { pos, message } = closesBefore(documents, strict, error, text) ? error : strict
  return reportError(pos[0], message)
}

function firstError(documents: readonly YamlDocument[]): YAMLError | undefined {
  return documents.flatMap(({ errors }) => errors)[0]
}

/**
 * Whether the quotes or brackets around the `strict` error are closed on a line before the one
 * where `error` occurs.
 */
function closesBefore(
  documents: readonly YamlDocument[],
  { pos: [strict] }: YAMLError,
  { pos: [error] }: YAMLError,
  text: string,
): boolean {
  let end = error
  for (const document of documents)
    visit(document, {
      Value: (_, node) => {
        const [from = 0, to = 0] = node.range ?? []
        if (strict < from || strict > to) return visit.SKIP
        if (isCollection(node) && node.flow !== true) return undefined
        end = to
        return visit.SKIP
      },
    })
  return text.slice(end, error).includes('\n')
}

/**
 * Parses a small YAML file that is not a compose file, applying the same syntax checks.
 * @returns null if the file contains only comments
 * @throws StatusError InvalidArgument with the line number of each error
 */
export function parseSettings(text: string, fileName: string): unknown {
  const findings = new ComposeDiagnostics()
  const file = parseYaml(text, fileName, findings, { uniqueKeys: true })
  const [document, second] = file?.documents ?? []
  if (file !== undefined && second !== undefined)
    findings.reportError(
      file.position(second.contents?.range[0] ?? 0),
      'the file must contain a single YAML document',
    )
  if (file !== undefined && document !== undefined)
    visit(document, {
      Scalar: (_, { value, range, type }) => {
        const odd =
          typeof value === 'string' && type === 'PLAIN' ? unicodeSpaceError(value) : undefined
        if (odd !== undefined) findings.reportError(file.position(range?.[0] ?? 0), odd)
      },
    })
  findings.assertNoErrors()
  return document?.toJS() ?? null
}

/** Whether a document is empty, e.g. after a trailing `---`. */
function isEmptyDocument(contents: ParsedNode | null): boolean {
  return contents === null || (isScalar(contents) && contents.value === null)
}

/**
 * Returns an error message if an unquoted string starts or ends with a Unicode space, otherwise
 * undefined.
 */
export function unicodeSpaceError(text: string): string | undefined {
  return UNICODE_SPACE_AT_EDGE.test(text) ? UNICODE_SPACE_MESSAGE : undefined
}
