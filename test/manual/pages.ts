import { resolve } from 'node:path'
import { commandIndexPage } from './command-index.ts'
import { commandGroupPage, GROUPS, TOP_LEVEL } from './commands.ts'
import { composePage } from './compose.ts'
import { configurationPage } from './configuration.ts'
import { dashboard } from './dashboard.ts'
import { limitsPage } from './limits.ts'
import { metricsPage } from './metrics.ts'
import { waitsPage } from './waits.ts'

/** The generated files, indexed by their path relative to docs/. */
export const PAGES: Readonly<Record<string, () => string | Promise<string>>> = {
  'reference/commands.md': commandIndexPage,
  ...Object.fromEntries(
    [TOP_LEVEL, ...GROUPS].map(group => [
      `reference/commands/${group.name}.md`,
      () => commandGroupPage(group),
    ]),
  ),
  'reference/compose.md': composePage,
  'reference/configuration.md': configurationPage,
  'reference/limits.md': limitsPage,
  'reference/metrics.md': metricsPage,
  'reference/waits.md': waitsPage,
  '../deploy/grafana/skein.json': dashboard,
}

export const pagePath = (name: string): string => resolve(import.meta.dirname, '../../docs', name)
