import { Lexer } from 'yaml'

type Step = (this: LexerState) => Generator<string, unknown>

/** Private members of the `yaml` package's lexer. Its version is pinned, and tests cover them. */
interface LexerState {
  /** The indentation that a line needs to continue the current value. */
  indentNext: number
  parseFlowCollection: Step
  parseQuotedScalar: Step
}

const { parseFlowCollection, parseQuotedScalar } = Lexer.prototype as unknown as LexerState
const STEPS = {
  parseFlowCollection: atAnyIndentation(parseFlowCollection),
  parseQuotedScalar: atAnyIndentation(parseQuotedScalar),
}

/**
 * A lexer that ignores indentation within brackets and quotes, as Compose's parser does. YAML 1.2
 * requires such lines to be indented more than their key.
 */
export function lenientLexer(): Lexer {
  return Object.assign(new Lexer(), STEPS)
}

function atAnyIndentation(step: Step): Step {
  return function* () {
    const { indentNext } = this
    this.indentNext = 0
    const next = yield* step.call(this)
    this.indentNext = indentNext
    return next
  }
}
