import { StatusError } from '../../runtime/errors.ts'

/** The message may quote the template and the values that it uses. */
export class TemplateError extends StatusError {
  /** `name:line` or `name:line:column`. */
  readonly place: string

  constructor(place: string, problem: string, cause?: unknown) {
    super('InvalidArgument', `template: ${place}: ${problem}`, cause === undefined ? {} : { cause })
    this.place = place
  }
}

/**
 * Creates a syntax error in the format of Go's text/template: `template: name:line: problem`. `pos`
 * is an offset into `source`.
 */
export function syntaxError(
  name: string,
  source: string,
  pos: number,
  problem: string,
): StatusError {
  return new TemplateError(`${name}:${lineOf(source, pos)}`, problem)
}

export function lineOf(source: string, pos: number): number {
  let line = 1
  for (let at = source.indexOf('\n'); at !== -1 && at < pos; at = source.indexOf('\n', at + 1))
    line++
  return line
}
