// Translates Traefik's `redirectregex` and `replacepathregex` middlewares into fixed prefixes.
// The expressions are never executed, because one could stall the proxy that all stacks share.
//
// A prefix matches less than its expression does (for example, "." matches only a dot). That is
// safe only where a redirect protects nothing, so only the paths in /.well-known are supported.
import type { PathRewrite, WebRoute } from '../../../proto/index.ts'
import { isTrue, type TraefikOptions } from './sections.ts'

const MAX_LENGTH = 256
const MAX_REWRITES = 32
/** Placeholders for the wildcards that match the request's host and the rest of its URL. */
const [HOST, REST] = ['<', '>']
const WILDCARD = /(:\/\/\(?)(?:\.|\[\^\\?\/\])[*+]|(?:\.|\[\^#\])\*/g

/** One string that an expression matches, with the text of its capture groups by number. */
interface Expansion {
  readonly text: string
  readonly groups: Readonly<Record<string, string>>
}
const EMPTY: Expansion = { text: '', groups: {} }

/** @throws Error if the expression has no equivalent */
export function withRedirectRegex(route: WebRoute, options: TraefikOptions): WebRoute {
  return withRewrites(route, options, isTrue(options.get('permanent')) ? 301 : 302)
}

/** @throws Error if the expression has no equivalent */
export function withReplacedPath(route: WebRoute, options: TraefikOptions): WebRoute {
  return withRewrites(route, options, 0)
}

function withRewrites(route: WebRoute, options: TraefikOptions, status: number): WebRoute {
  const [regex = '', replacement = ''] = ['regex', 'replacement'].map(key => options.get(key))
  if ([regex, replacement].some(text => text.length > MAX_LENGTH || /[<>]/.test(text)))
    unsupported()
  const pattern = regex
    .replace(/^\^/, '')
    .replaceAll(WILDCARD, (_, start?: string) => (start ? start + HOST : REST))
  const added = expand(pattern).flatMap(({ text, groups }): readonly PathRewrite[] => {
    const [, host = HOST, prefix = '', rest, end] =
      /^(?:https?:\/\/(<|[\w.-]+))?(\/\.well-known[\w./-]*)(>)?(\$)?$/.exec(text) ?? unsupported()
    if (host !== HOST && host !== route.host) return []
    const replaced = replacement.replaceAll(
      /\$\{(\d)\}|\$(\d)/g,
      (_, a?: string, b?: string) => groups[a ?? b ?? ''] ?? '',
    )
    const [, target = '', keptRest] =
      /^(?:https?:\/\/<)?((?:https?:\/\/[\w.:-]+)?\/[\w./~%=&?-]*)(>)?$/.exec(replaced) ??
      unsupported()
    if (target.length > MAX_LENGTH || (status === 0 && !/^\/[^?]*$/.test(target))) unsupported()
    // Traefik replaces only the match, so whatever follows the match is kept.
    return [
      {
        prefix,
        exact: Boolean(end && !rest),
        target,
        keepsRest: Boolean(!rest || keptRest),
        status,
      },
    ]
  })
  const distinct = new Map(added.map(rewrite => [JSON.stringify(rewrite), rewrite]))
  return { ...route, rewrites: bounded([...route.rewrites, ...distinct.values()]) }
}

/** Lists the strings that an expression of literals, groups, "|" and "?" matches. */
function expand(pattern: string): readonly Expansion[] {
  const tokens: string[] = pattern.match(/\(\?:|\\[./-]|./gs) ?? []
  let groupCount = 0
  const accept = (token: string): boolean => tokens[0] === token && tokens.shift() === token

  function alternatives(): readonly Expansion[] {
    let heads: readonly Expansion[] = [EMPTY]
    while (tokens.length > 0 && tokens[0] !== '|' && tokens[0] !== ')') {
      const tails = [...atom(), ...(accept('?') ? [EMPTY] : [])]
      heads = bounded(heads.flatMap(head => tails.map(tail => joined(head, tail))))
    }
    return accept('|') ? bounded([...heads, ...alternatives()]) : heads
  }

  function atom(): readonly Expansion[] {
    const token = tokens.shift() ?? ''
    if (!token.startsWith('(')) return [{ text: token.slice(-1), groups: {} }]
    const group = token === '(' ? ++groupCount : 'uncaptured'
    const inner = alternatives()
    if (!accept(')')) unsupported()
    return inner.map(({ text, groups }) => ({ text, groups: { ...groups, [group]: text } }))
  }

  const all = alternatives()
  return tokens.length === 0 ? all : unsupported()
}

function joined(head: Expansion, tail: Expansion): Expansion {
  return { text: head.text + tail.text, groups: { ...head.groups, ...tail.groups } }
}

function bounded<T>(items: readonly T[]): readonly T[] {
  if (items.length <= MAX_REWRITES) return items
  throw new Error(`the expressions of a route can have at most ${MAX_REWRITES} alternatives`)
}

function unsupported(): never {
  throw new Error(
    'only expressions that list paths in /.well-known are supported, such as https://(.*)/.well-known/(card|cal)dav',
  )
}
