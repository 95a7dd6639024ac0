// Finds the images that a Dockerfile uses as input. This module has no side effects, and leaves
// syntax errors for the builder to report.
// @see https://docs.docker.com/reference/dockerfile/

export interface DockerfileOptions {
  /** Values of `--build-arg`. */
  readonly args: ReadonlyMap<string, string>
  /** The stage to build. Default: the last one. */
  readonly target?: string | undefined
}

interface Stage {
  /** The stage name in lower case. Empty if there is no `AS` clause. */
  readonly name: string
  /** The base image or stage. */
  readonly base: string
  /** The values of `COPY --from` and `RUN --mount=from=`. */
  readonly sources: string[]
}

/**
 * Matches `$NAME`, `${NAME}`, `${NAME:-default}` and `${NAME:+alternative}`. Nested braces are not
 * supported.
 */
const VARIABLE = /\$(?:(\w+)|\{(\w+)(?:(:?)([-+])([^{}]*))?\})/g
const MAX_NESTING = 8

/** Returns the images that the target stage needs, directly or through other stages. */
export function imagesUsedBy(dockerfile: string, options: DockerfileOptions): readonly string[] {
  const stages = stagesOf(dockerfile, options.args)
  const named = (name: string): Stage | undefined =>
    stages.find(stage => stage.name === name.toLowerCase())
  const target = options.target ? named(options.target) : stages.at(-1)
  const needed = new Set(target ? [target] : [])
  const images = new Set<string>()
  // A Set's iterator also visits the entries that are added during the loop.
  for (const stage of needed) {
    const base = named(stage.base)
    if (base && stages.indexOf(base) < stages.indexOf(stage)) needed.add(base)
    else images.add(stage.base)
    for (const source of stage.sources) {
      const other = /^\d+$/.test(source) ? stages[Number(source)] : named(source)
      if (other) needed.add(other)
      else images.add(source)
    }
  }
  return [...images]
}

/** Returns the patterns of the context's paths that any stage copies or mounts. `.` means all. */
export function contextSourcesOf(dockerfile: string): readonly string[] {
  const sources = instructionsOf(dockerfile).flatMap(([keyword = '', ...words]) => {
    const firstOperand = words.findIndex(word => !word.startsWith('--'))
    const flags = words.slice(0, firstOperand)
    if (/^RUN$/i.test(keyword))
      return flags
        .filter(flag => /^--mount=(?!.*\b(?:from=|type=(?:cache|secret|ssh|tmpfs)))/.test(flag))
        .map(flag => /[=,](?:source|src)=([^,]+)/.exec(flag)?.[1] ?? '.')
    if (!/^(?:COPY|ADD)$/i.test(keyword) || flags.some(flag => flag.startsWith('--from=')))
      return []
    const operands = words.slice(firstOperand, -1)
    return operands.length > 0 ? operands.filter(word => !/^(?:<<|https?:\/\/)/.test(word)) : '.'
  })
  // Variables, quotes and the JSON form are not interpreted.
  return sources.map(source => (/^[\w./*?@+-]+$/.test(source) ? source : '.'))
}

function stagesOf(dockerfile: string, args: ReadonlyMap<string, string>): readonly Stage[] {
  const globals = new Map<string, string>()
  const stages: Stage[] = []
  for (const [keyword = '', ...words] of instructionsOf(dockerfile)) {
    const stage = stages.at(-1)
    const instruction = keyword.toUpperCase()
    const firstOperand = words.findIndex(word => !word.startsWith('--'))
    if (instruction === 'FROM') {
      const [base = '', , name = ''] = words.slice(firstOperand)
      stages.push({ name: name.toLowerCase(), base: expand(base, globals), sources: [] })
    } else if (instruction === 'ARG' && !stage) {
      for (const word of words) {
        const [, name = '', fallback] = /^([^=]*)(?:=(.*))?$/.exec(word) ?? []
        const value = args.get(name) ?? (fallback && expand(fallback, globals))
        if (value !== undefined) globals.set(name, value)
      }
    } else if (instruction === 'COPY' || instruction === 'RUN') {
      for (const flag of words.slice(0, firstOperand)) {
        const source = /^--(?:mount=(?:.*,)?)?from=([^,]+)/.exec(unquote(flag))?.[1]
        if (source !== undefined) stage?.sources.push(expand(source, globals))
      }
    }
  }
  return stages
}

/**
 * Splits a Dockerfile into instructions and their words, dropping comments, line continuations and
 * here-documents.
 */
function instructionsOf(dockerfile: string): readonly (readonly string[])[] {
  const lines = dockerfile.split(/\r?\n/)
  const directives = lines.slice(
    0,
    lines.findIndex(line => !/^#\s*\w+\s*=/.test(line)),
  )
  const escape = directives.some(line => /^#\s*escape\s*=\s*`/i.test(line)) ? '`' : '\\'
  const instructions: (readonly string[])[] = []
  let pending = ''
  let delimiters: readonly string[] = []
  for (const line of lines) {
    const trimmed = line.trim()
    if (delimiters.length > 0) {
      if (trimmed === delimiters[0]) delimiters = delimiters.slice(1)
    } else if (trimmed === '' || trimmed.startsWith('#')) continue
    else if (trimmed.endsWith(escape)) pending += line.trimEnd().slice(0, -1)
    else {
      const words = (pending + line).match(/(?:"[^"]*"|'[^']*'|\S)+/g) ?? []
      pending = ''
      instructions.push(words)
      delimiters = words.flatMap(word => /^\d*<<-?([^<]+)$/.exec(unquote(word, true))?.[1] ?? [])
    }
  }
  return instructions
}

/**
 * Removes quotes from a word.
 * @param isLeadingKept if true, a word that starts with a quote is returned unchanged
 */
function unquote(word: string, isLeadingKept = false): string {
  return isLeadingKept && /^["']/.test(word) ? word : word.replaceAll(/["']/g, '')
}

function expand(word: string, values: ReadonlyMap<string, string>): string {
  let text = unquote(word)
  for (let depth = 0; depth < MAX_NESTING && text.includes('$'); depth++)
    text = text.replaceAll(
      VARIABLE,
      (_, bare?: string, braced?: string, colon?: string, operator?: string, other?: string) => {
        const value = values.get(bare ?? braced ?? '')
        const isSet = colon ? Boolean(value) : value !== undefined
        if (operator === '+') return isSet ? (other ?? '') : ''
        return (isSet ? value : other) ?? ''
      },
    )
  return text
}
