import type { ComposeReader } from '../reader/reader.ts'
import { isJobSection } from './jobs.ts'

/**
 * Returns the one-off services: those that another service waits for with `condition:
 * service_completed_successfully`. They run until they have succeeded once.
 */
export function oneOffs(services: ComposeReader | undefined): ReadonlySet<string> {
  const names = new Set<string>()
  for (const [, service] of services?.entries() ?? []) {
    const needed = service.peek('depends_on')
    if (needed?.isMap !== true) continue
    for (const [name, how] of needed.entries())
      if (
        how.peek('condition')?.text() === 'service_completed_successfully' &&
        !isJobSection(services?.get(name))
      )
        names.add(name)
  }
  return names
}
