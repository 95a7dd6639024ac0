import { Failure } from '../failure.ts'

/**
 * Rejects a commit that uses a variable without a value or a default. No user sees the warning of
 * an automatic deploy, which would restart a service with an empty password or host name.
 * @param why a message for each such variable
 * @throws Failure
 */
export function requireVariables(why: readonly string[]): void {
  if (why.length === 0) return
  const next = [
    'store its value: skein git link STACK --env NAME=VALUE',
    'or write ${NAME:-} if it is optional, or $$ for a dollar sign',
  ]
  throw new Failure('a variable has no value', { why, next })
}
