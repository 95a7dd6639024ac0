import { equal } from '../../../runtime/equal.ts'
import { type DotEnv, parseDotEnv, parseRawEnv } from '../file/dotenv.ts'
import { unsetMessage, type VariableLookup, variableOf } from '../file/interpolate.ts'
import { ENV_FILE } from '../keys.ts'
import { readNamedText, resolvePath, suppliedEnv } from '../reader/path.ts'
import type { ComposeReader } from '../reader/reader.ts'
import { envValue } from '../reader/templates.ts'
import type { ComposeContext } from '../context.ts'

/**
 * Reads `env_file` and then `environment` (which takes precedence), and returns the variables in
 * sorted order. A variable that is listed without a value takes its value from the client's
 * environment, and is omitted if it is not set there.
 */
export function readEnv(service: ComposeReader, context: ComposeContext): readonly string[] {
  const environment = service.get('environment')
  const inherit: VariableLookup = key => environment && variableOf(environment.env, key)
  const bare = new Set<string>()
  const own =
    environment?.mapping(key => {
      bare.add(key)
      return inherit(key)
    }) ?? new Map<string, string>()
  // In an env file, `${VAR}` is looked up in the project's variables, then in the service's
  // environment, then in the env files. Variables that are defined only for an included file are
  // not project variables.
  const env = readFiles(
    service.get('env_file'),
    context,
    file => key =>
      variableOf(key === 'COMPOSE_PROJECT_NAME' ? file.env : context.options.env, key) ??
      own.get(key),
  )
  const shadowed = [...(context.options.storedVariables?.values ?? [])]
    .filter(([key, value]) => env.has(key) && env.get(key) !== value && !own.has(key))
    .map(([key]) => key)
  if (shadowed.length > 0)
    service
      .get('env_file')
      ?.warn(
        `a committed file sets ${shadowed.join(', ')}; to use the link's values instead, list these names under "environment"`,
      )
  // A variable that is listed without a value also unsets any value that an env file gave it.
  for (const key of bare) env.delete(key)
  for (const [key, value] of own)
    if (/\s$/.test(key))
      environment?.reportError(`"${key}" has a trailing space; use ${key.trim()}=…`)
    else env.set(key, value)
  const at = environment ?? service.get('env_file') ?? service
  return Array.from(env, ([key, value]) => `${key}=${envValue(key, value, at)}`).toSorted()
}

/** Reads `label_file` and then `labels`. Values in `labels` take precedence. */
export function readLabels(
  service: ComposeReader,
  context: ComposeContext,
): Readonly<Record<string, string>> {
  // Labels are public, so the variables of a link never become labels.
  const { storedVariables: _stored, ...options } = context.options
  // In a label file, `${VAR}` refers to a label from the same file or an earlier one, not to a
  // variable.
  const labels = readFiles(
    service.get('label_file'),
    { ...context, options },
    (_, earlier) => key => earlier.get(key),
  )
  return { ...Object.fromEntries(labels), ...service.get('labels')?.record() }
}

/** @param outerOf the variables that take precedence over a file's own values */
function readFiles(
  reader: ComposeReader | undefined,
  context: ComposeContext,
  outerOf: (file: ComposeReader, earlier: ReadonlyMap<string, string>) => VariableLookup,
): Map<string, string> {
  const values = new Map<string, string>()
  const supplied = new Set<string>()
  for (const file of reader?.asList() ?? [])
    file.attempt(undefined, () => {
      for (const [key, value] of readFile(file, context, outerOf(file, values), values, supplied))
        values.set(key, value)
    })
  if (reader && supplied.size > 0) checkSuppliedFiles(reader, [...supplied].toSorted())
  return values
}

/** Separate files keep one service's secrets from another, but a link has one set of variables. */
function checkSuppliedFiles(reader: ComposeReader, paths: readonly string[]): void {
  const first = (reader.at.source.findings.suppliedEnvFiles ??= paths)
  if (!equal(first, paths))
    reader.reportError(
      `another service has different env files that are not in the repository (${first.join(', ')}), and both would receive all of the link's variables; list each service's variables under "environment" instead`,
    )
}

/** @param suppliedPaths receives the file's path if a Git link supplies it */
function readFile(
  reader: ComposeReader,
  context: ComposeContext,
  outer: VariableLookup,
  earlier: ReadonlyMap<string, string>,
  suppliedPaths: Set<string>,
): DotEnv['values'] {
  if (reader.isMap) reader.only(ENV_FILE)
  const name = reader.isMap ? (reader.get('path') ?? reader.fail('"path" is required')) : reader
  const required = reader.peek('required')?.boolean() ?? true
  const path = name.text()
  const supplied = suppliedEnv(path, context.options, name, required)
  if (supplied) {
    // A missing optional file never rejects a commit.
    if (required) suppliedPaths.add(resolvePath(path, context.options, name))
    if (!/^[./]*\.env$/.test(path))
      name.warn(
        `${path} is not in the repository, so this service receives all of the link's variables; to limit them, list them under "environment" instead`,
      )
    name.spendOnFile('', supplied)
    return supplied
  }
  const { findPath } = context.options
  if (!required && findPath?.(resolvePath(path, context.options, name)) === undefined) {
    name.remark(`optional file "${path}" does not exist`)
    return new Map()
  }
  const text = readNamedText(path, context.options, name)
  const isRaw = reader.peek('format')?.text() === 'raw'
  const parse = (): DotEnv =>
    isRaw ? parseRawEnv(text, outer) : parseDotEnv(text, outer, { earlier, quotesInput: true })
  const { values, unset } = name.tried(parse, `${path}: `)
  name.spendOnFile(text, values)
  for (const variable of unset) name.warnUnset(`${path}: ${unsetMessage(variable)}`)
  return values
}
