import { ErrorCollector } from '../../runtime/error-collector.ts'
import { HOSTNAME_MAX, isHostName } from '../net/hostname.ts'
import { serviceOfMode } from '../service/joined.ts'
import { checkBytes, checkTemplated, textBytes } from '../spec/check.ts'
import { CAPABILITIES } from '../spec/kernel-names.ts'
import { isTemplate } from '../template/parser.ts'
import type { FieldValidator } from './kind.ts'

// Validators for individual fields. They run only on fields that are set.

const DOMAIN_MAX = 253

/**
 * Creates a check that rejects strings that fail the predicate, with the message `"TEXT" PROBLEM`.
 */
export function only(isValid: (text: string) => boolean, problem: string): FieldValidator<string> {
  return (text, path, fail) => {
    if (!isValid(text)) fail(path, `"${text}" ${problem}`)
  }
}

export function oneOf(...words: readonly string[]): FieldValidator<string> {
  return (text, path, fail) => {
    if (!words.includes(text))
      fail(path, `must be ${words.length > 1 ? 'one of ' : ''}${words.join(', ')}, got "${text}"`)
  }
}

/**
 * Accepts one of the namespace modes, or `service:NAME` to share the namespace of another service's
 * container. Docker's `container:ID` is rejected because it can only refer to a container on the
 * same host.
 */
export function namespace(...modes: readonly string[]): FieldValidator<string> {
  const check = oneOf(...modes)
  return (mode, path, fail) => {
    if (mode.startsWith('container:'))
      fail(
        path,
        'container:ID is not supported, because that container may be on another node; use service:NAME',
      )
    if (!serviceOfMode(mode)) check(mode, path, fail)
  }
}

/** Applies a check to each entry of a list and reports every invalid entry. */
export function each(check: FieldValidator<string>): FieldValidator<readonly string[]> {
  return (entries, path, fail) => {
    const rejected = new ErrorCollector()
    for (const [i, entry] of entries.entries())
      rejected.run(() => check(entry, `${path}[${i}]`, fail))
    rejected.throwAny()
  }
}

export const isDomain = (text: string): boolean => isHostName(text, DOMAIN_MAX)

export const checkHostname: FieldValidator<string> = (hostname, path, fail) => {
  checkTemplated(hostname, path, fail)
  if (!isTemplate(hostname) && !isHostName(hostname))
    fail(path, `"${hostname}" is not a valid host name (maximum ${HOSTNAME_MAX} characters)`)
}

export const checkEnv: FieldValidator<readonly string[]> = (env, path, fail) => {
  checkBytes('environmentBytes', textBytes(env), path, fail)
  for (const [i, entry] of env.entries()) {
    checkBytes('variableBytes', Buffer.byteLength(entry), `${path}[${i}]`, fail)
    if (!/^[^=\0]+(?:=[^\0]*)?$/s.test(entry))
      fail(`${path}[${i}]`, `"${entry}" must have the form KEY or KEY=value`)
    checkTemplated(entry.slice(entry.indexOf('=') + 1), `${path}[${i}]`, fail)
  }
}

export const checkArguments = each((word, path, fail) =>
  checkBytes('variableBytes', Buffer.byteLength(word), path, fail),
)

export const checkDir: FieldValidator<string> = (dir, path, fail) => {
  if (!dir.startsWith('/')) fail(path, `working directory "${dir}" must be an absolute path`)
}

export const isCgroup = (text: string): boolean =>
  !/[\s\0]/.test(text) && !text.split('/').includes('..')

export const isCapability = (name: string): boolean =>
  CAPABILITIES.has(name.toUpperCase().replace(/^CAP_/, ''))
