// Removes credentials from the output of sandboxed programs.
import { sanitizeLine } from '../../runtime/text.ts'

/** Shorter values, such as `true` or a port, also occur in ordinary output. */
const MIN_VARIABLE_LENGTH = 8
const URL_PASSWORD = /(:\/\/[^\s/:@]*:)[^\s/@]+@/g

/** Returns a function that makes one line safe to store and show. */
export function scrubber(
  credentials: readonly string[],
  variables: readonly string[] = [],
): (line: string) => string {
  const linesOf = (text: string): readonly string[] => text.split('\n').map(line => line.trim())
  const hidden = [
    ...credentials.flatMap(linesOf).filter(Boolean),
    ...variables.flatMap(linesOf).filter(({ length }) => length >= MIN_VARIABLE_LENGTH),
  ].toSorted((a, b) => b.length - a.length)
  return line => {
    const masked = hidden.reduce((text, secret) => text.replaceAll(secret, '***'), line)
    return sanitizeLine(masked.replaceAll(URL_PASSWORD, '$1***@').replaceAll('\t', ' '))
  }
}

/** Returns the passwords and tokens in a Docker config.json, both encoded and decoded. */
export function registrySecrets(config: string): readonly string[] {
  try {
    const { auths = {} } = JSON.parse(config) as {
      readonly auths?: Readonly<Record<string, Readonly<Record<string, string>>>>
    }
    return Object.values(auths).flatMap(({ auth = '', password, identitytoken, registrytoken }) => {
      const decoded = Buffer.from(auth, 'base64')
        .toString()
        .replace(/^[^:]*:/, '')
      return [auth, decoded, password, identitytoken, registrytoken].filter(
        secret => typeof secret === 'string',
      )
    })
  } catch {
    return [config]
  }
}
