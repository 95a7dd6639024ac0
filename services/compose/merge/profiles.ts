// Implements `profiles:` (see "Profiles" in the Compose spec). A service that lists profiles runs
// only when one of those profiles is active.
import { ComposeReader } from '../reader/reader.ts'
import type { ComposeDiagnostics } from '../file/diagnostics.ts'
import type { ComposeNode } from '../file/tree.ts'

/**
 * Removes the services whose profiles are not active.
 * @param active the names of the active profiles; `*` activates all profiles
 */
export function withProfiles(
  tree: ComposeNode,
  active: readonly string[],
  findings: ComposeDiagnostics,
): ComposeNode {
  const services = tree.kind === 'map' ? tree.entries.get('services') : undefined
  if (tree.kind !== 'map' || services?.value.kind !== 'map') return tree
  const kept = [...services.value.entries].filter(([name, { value }]) =>
    isActive(new ComposeReader(value, `services.${name}`), active),
  )
  findings.hasInactiveServices = kept.length < services.value.entries.size
  const value: ComposeNode = { ...services.value, entries: new Map(kept) }
  return { ...tree, entries: new Map(tree.entries).set('services', { ...services, value }) }
}

function isActive(service: ComposeReader, active: readonly string[]): boolean {
  const profiles = service.peek('profiles')
  const names = profiles?.oneOrMore() ?? []
  if (names.length === 0 || active.includes('*')) return true
  if (names.some(name => active.includes(name))) return true
  profiles?.remark(`service skipped; enable it with --profile ${names.join(' or ')}`)
  return false
}
