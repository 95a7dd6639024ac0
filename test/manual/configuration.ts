// Generates docs/reference/configuration.md from the daemon's option declarations.
import { CONFIG_FILE, daemonCommand } from '../../daemon/config.ts'
import { groupBy } from '../../runtime/collections.ts'
import { cell, table } from './table.ts'

export function configurationPage(): string {
  const options = daemonCommand().options.filter(
    ({ long, hidden }) => !hidden && !['--config', '--version'].includes(long ?? ''),
  )
  const groups = groupBy(options, ({ helpGroupHeading = '' }) => helpGroupHeading.slice(0, -1))
  const sections = [...groups].map(([heading, group]) => {
    const rows = group.map(({ long = '', flags, description }) => {
      const value = /<(.+)>/.exec(flags)?.[1] ?? ''
      return [`\`${long.slice(2)}\``, cell(value), cell(description)]
    })
    return `## ${heading}\n${table(['option', 'value', 'description'], rows)}`
  })
  return `# Daemon configuration

You can set each option in \`${CONFIG_FILE}\`, in an environment variable, or with a flag. Flags override environment
variables, which override the file. Use \`--config FILE\` to read a different file. For example, you can set \`data-dir\` in any of these ways:

\`\`\`yaml
data-dir: /srv/skein         # ${CONFIG_FILE}
\`\`\`
\`\`\`
SKEIN_DATA_DIR=/srv/skein
skein daemon --data-dir /srv/skein
\`\`\`

If a key is unknown or a value is invalid, the daemon fails to start and reports where the option was set. Restart the daemon to apply
changes. Containers keep running during the restart.

Some options have an alias, which works as a flag, as a key in the file and as an environment variable. Setting an option and its alias to
different values in the same source is an error.

This page covers the options of a single node. To change cluster-wide settings, use \`skein swarm update\`.

${sections.join('\n\n')}
`
}
