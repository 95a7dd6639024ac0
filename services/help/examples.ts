// Formats the usage examples that appear in `--help` and in docs/reference/commands/. Both the
// CLI and the daemon use this module.
import { ALERT_EXAMPLES } from './alert-examples.ts'
import { CLUSTER_EXAMPLES } from './cluster-examples.ts'
import type { ExampleTable } from './example.ts'
import { GIT_EXAMPLES } from './git-examples.ts'
import { PROXY_EXAMPLES } from './proxy-examples.ts'
import { REMOTE_EXAMPLES } from './remote-examples.ts'
import { RESOURCE_EXAMPLES } from './resource-examples.ts'
import { WORKLOAD_EXAMPLES } from './workload-examples.ts'

export const EXAMPLES: ExampleTable = {
  ...CLUSTER_EXAMPLES,
  ...WORKLOAD_EXAMPLES,
  ...RESOURCE_EXAMPLES,
  ...PROXY_EXAMPLES,
  ...REMOTE_EXAMPLES,
  ...ALERT_EXAMPLES,
  ...GIT_EXAMPLES,
  init: CLUSTER_EXAMPLES['swarm init'] ?? [],
  join: CLUSTER_EXAMPLES['swarm join'] ?? [],
}

/** Formats a command's examples as shell lines, each preceded by a comment that describes it. */
export function formatExamples(path: string): string {
  return (EXAMPLES[path] ?? [])
    .map(([description, args]) => `# ${description}\n${['skein', path, args].join(' ').trimEnd()}`)
    .join('\n\n')
}

/** Returns the "Examples" section that ends a command's help. */
export function examplesHelp(path: string): string {
  return `\nExamples:\n${formatExamples(path).replaceAll(/^(?=.)/gm, '  ')}`
}
