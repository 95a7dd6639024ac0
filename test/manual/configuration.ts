// Generates docs/reference/configuration.md from the daemon's option declarations.
import { CONFIG_FILE, daemonCommand } from '../../daemon/config.ts'
import { cell, table } from './table.ts'

export function configurationPage(): string {
  const options = daemonCommand().options.filter(
    ({ long, hidden }) => !hidden && !['--config', '--version'].includes(long ?? ''),
  )
  const groups = Map.groupBy(options, ({ helpGroupHeading = '' }) => helpGroupHeading.slice(0, -1))
  const sections = [...groups].map(([heading, group]) => {
    const rows = group.map(({ long = '', flags, description }) => {
      const value = /<(.+)>/.exec(flags)?.[1] ?? ''
      return [`\`${long.slice(2)}\``, cell(value), cell(description)]
    })
    return `## ${heading}\n${table(['option', 'value', 'description'], rows)}`
  })
  return `# Daemon configuration

These options apply to one node; \`skein swarm update\` changes cluster-wide settings. Set an option with a flag
(\`--data-dir /srv/skein\`), an environment variable (\`SKEIN_DATA_DIR=/srv/skein\`), or a key in \`${CONFIG_FILE}\`
(\`data-dir: /srv/skein\`), in that order of precedence. \`--config FILE\` reads a different file.

Restart the daemon to apply changes; containers keep running. An unknown key, an invalid value, or different values for an option and
its alias in one source stop the daemon from starting, and it reports where the option was set.

${sections.join('\n\n')}
`
}
