// Groups Traefik's labels by the router, service or middleware that they configure.

/**
 * The options of one router, service or middleware, such as "basicauth.users". Like Traefik, keys
 * ignore case, so they are stored in lowercase.
 */
export type TraefikOptions = ReadonlyMap<string, string>
export type TraefikSection = ReadonlyMap<string, TraefikOptions>

/** Returns the entries of `traefik.http.<section>`, by lowercase name. */
export function sectionOf(
  labels: Readonly<Record<string, string>>,
  section: 'routers' | 'services' | 'middlewares',
): TraefikSection {
  const prefix = `traefik.http.${section}.`
  const entries = new Map<string, Map<string, string>>()
  for (const [label, value] of Object.entries(labels)) {
    const key = label.trim().toLowerCase()
    if (!key.startsWith(prefix)) continue
    const [name = '', ...option] = key.slice(prefix.length).split('.')
    entries.getOrInsertComputed(name, () => new Map()).set(option.join('.'), value.trim())
  }
  return entries
}

/** Splits a comma-separated value. */
export function listOf(value = ''): readonly string[] {
  return value
    .split(',')
    .map(item => item.trim())
    .filter(item => item !== '')
}

/** Reads a Boolean value as Go does. */
export function isTrue(value = ''): boolean {
  return /^(1|t|true)$/i.test(value.trim())
}

/** Removes the suffix that refers to Traefik's own Docker or Swarm provider from a name. */
export function withoutProvider(name: string): string {
  return name.toLowerCase().replace(/@(docker|swarm)$/, '')
}
