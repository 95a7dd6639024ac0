// Removes credentials from the output of sandboxed programs.
import { sanitizeLine } from '../../runtime/text.ts'

/** Shorter values, such as `true` or a port, also occur in ordinary output. */
const MIN_VARIABLE_LENGTH = 8
const URL_PASSWORD = /(:\/\/[^\s/:@]*:)[^\s/@]+@/g

/**
 * Returns a function that makes one line safe to store and show.
 * @param addresses each as `host/path`. A variable stays visible where it is part of one.
 */
export function scrubber(
  credentials: readonly string[],
  variables: readonly string[] = [],
  addresses: () => readonly string[] = () => [],
): (line: string) => string {
  const linesOf = (text: string): readonly string[] => text.split('\n').map(line => line.trim())
  const always = credentials.flatMap(linesOf).filter(Boolean)
  const hidden = [
    ...always,
    ...variables.flatMap(linesOf).filter(({ length }) => length >= MIN_VARIABLE_LENGTH),
  ].toSorted((a, b) => b.length - a.length)
  const mask = (text: string, secret: string): string => {
    if (!text.includes(secret)) return text
    const urls = always.includes(secret) ? [] : addresses().flatMap(spellingsOf)
    return text.replaceAll(secret, (_, at: number) =>
      urls.some(url => covers(url, text, at, secret.length)) ? secret : '***',
    )
  }
  return line => {
    const masked = hidden.reduce(mask, line)
    return sanitizeLine(masked.replaceAll(URL_PASSWORD, '$1***@').replaceAll('\t', ' '))
  }
}

function spellingsOf(address: string): readonly string[] {
  const host = address.replace(/\/.*/s, '')
  return ['', 'http://', 'https://'].flatMap(scheme => [scheme + host, scheme + address])
}

/** Whether an occurrence of `url` in `text` includes the given range. */
function covers(url: string, text: string, at: number, length: number): boolean {
  const around = text.slice(Math.max(0, at + length - url.length), at + url.length)
  return url.length >= length && around.includes(url)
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
