// Errors reach logs, statuses and other users, and a parser cannot tell whether its input is a
// secret. It therefore reports only a position, unless its caller asks for more.

export interface QuotingOptions {
  /** Whether errors may quote the input. Set it only for text that the error's reader supplied. */
  readonly quotesInput?: boolean
}

/** An error in one line of a text. */
export class ParseError extends Error {
  readonly line: number

  constructor(line: number, message: string) {
    super(message)
    this.line = line
  }
}
