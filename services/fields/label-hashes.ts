// Hides the password hashes in labels. User names stay visible, so that a user without the
// "secrets" permission can add and remove entries.
import { type FieldPolicy, HIDDEN, storedValue } from './field.ts'

type Labels = Readonly<Record<string, string>>

/** Each `entry` pattern captures the text before an entry, the user name and the hash. */
const FORMATS: readonly { readonly label: RegExp; readonly entry: RegExp }[] = [
  {
    // The second alternative is the syntax of Traefik 1.
    label:
      /^\s*traefik\..*\.(?:(?:basic|digest)auth\.users|auth\.(?:basic|digest)(?:\.users)?)(?:\[\d+\])?\s*$/is,
    entry: /(^|,)([^,:]*):([^,]+)/g,
  },
  { label: /^skein\.route(?:\.|$)/, entry: /((?:^|,)[\s"]*basic[_-]auth\s*=)([^,:]*):([^,"]+)/gi },
]

export const LABEL_HASHES = {
  hide: (labels: Labels): Labels => mapLabels(labels, withoutHashes),
  restore: (labels: Labels, stored: Labels | undefined): Labels =>
    mapLabels(labels, (value, entry, key) => {
      const before = stored?.[key] ?? ''
      if (value === withoutHashes(before, entry)) return before
      const hashes = new Map([...before.matchAll(entry)].map(match => [match[2]?.trim(), match[3]]))
      return value.replace(entry, (all, start: string, user: string, hash: string) => {
        if (hash.trim() !== HIDDEN) return all
        const what = `label ${key}: the password of user ${user.trim()}`
        return `${start}${user}:${storedValue(hashes.get(user.trim()), what)}`
      })
    }),
} satisfies FieldPolicy<Labels>

function withoutHashes(value: string, entry: RegExp): string {
  return value.replace(entry, `$1$2:${HIDDEN}`)
}

/** Maps the labels that can contain hashes. Returns the same object if none of them changes. */
function mapLabels(
  labels: Labels,
  map: (value: string, entry: RegExp, key: string) => string,
): Labels {
  let changed: Record<string, string> | undefined
  for (const [key, value] of Object.entries(labels)) {
    const format = FORMATS.find(({ label }) => label.test(key))
    const mapped = format ? map(value, format.entry, key) : value
    if (mapped !== value) (changed ??= { ...labels })[key] = mapped
  }
  return changed ?? labels
}
