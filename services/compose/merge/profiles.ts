// Implements `profiles:` (see "Profiles" in the Compose spec). A service that lists profiles runs
// only when one of those profiles is active.
import { ComposeReader } from '../reader/reader.ts'
import type { ComposeDiagnostics } from '../file/diagnostics.ts'
import type { ComposeNode } from '../file/tree.ts'

/**
 * Removes the services and jobs whose profiles are not active.
 * @param active the names of the active profiles; `*` activates all profiles
 */
export function withProfiles(
  tree: ComposeNode,
  active: readonly string[],
  findings: ComposeDiagnostics,
): ComposeNode {
  if (tree.kind !== 'map') return tree
  const sections = new Map(tree.entries)
  for (const key of ['services', 'jobs']) {
    const section = sections.get(key)
    if (section?.value.kind !== 'map') continue
    const all = [...section.value.entries]
    const entries = new Map(
      all.filter(([name, { value }]) =>
        isActive(new ComposeReader(value, `${key}.${name}`), active),
      ),
    )
    const inactive = all.flatMap(([name]) => (entries.has(name) ? [] : name))
    findings.inactiveServices = [...findings.inactiveServices, ...inactive]
    sections.set(key, { ...section, value: { ...section.value, entries } })
  }
  return { ...tree, entries: sections }
}

function isActive(service: ComposeReader, active: readonly string[]): boolean {
  const profiles = service.peek('profiles')
  const names = profiles?.oneOrMore() ?? []
  if (names.length === 0 || active.includes('*')) return true
  if (names.some(name => active.includes(name))) return true
  profiles?.remark(`service skipped; enable it with --profile ${names.join(' or ')}`)
  return false
}
