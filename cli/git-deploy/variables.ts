import { type ComposeVariables, variableOf } from '../../services/compose/file/interpolate.ts'
import type { ComposeText } from '../../services/compose/stack.ts'
import { Failure } from '../failure.ts'

/** `$NAME`, `${NAME}` or `${NAME:?…}`. The first alternative skips an escaped dollar sign. */
const REQUIRED = /\$\$|\$(\w{1,200})|\$\{(\w{1,200})(?:\}|:?\?)/g
const NAMES_MAX = 50

/** Searches the text, because the files cannot be parsed while a required variable is missing. */
export function unsetNames(
  files: readonly ComposeText[],
  env: ComposeVariables,
): readonly string[] {
  const names = files
    .flatMap(({ text }) => [...text.matchAll(REQUIRED)])
    .flatMap(([, bare, braced]) => bare ?? braced ?? [])
  return [...new Set(names)].filter(name => variableOf(env, name) === undefined).slice(0, NAMES_MAX)
}

/**
 * Rejects a commit that uses a variable without a value or a default. No user sees the warning of
 * an automatic deploy, which would restart a service with an empty password or host name.
 * @param why a message for each such variable
 * @throws Failure
 */
export function requireVariables(stack: string, why: readonly string[]): void {
  if (why.length === 0) return
  const next = [
    `store its value: skein git link ${stack} --env NAME=VALUE`,
    'or write ${NAME:-} if it is optional, or $$ for a dollar sign',
  ]
  throw new Failure('a variable has no value', { why, next })
}
