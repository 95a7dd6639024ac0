// docs/limits.md: what managers take, from the table by which they judge.
import { RESOURCE_LIMITS } from '../../runtime/resource-limits.ts'
import { COMPOSE_LIMITS } from '../../services/compose/limits.ts'
import { LIMITS } from '../../services/spec/limits.ts'
import { table } from './table.ts'

export function limitsPage(): string {
  const rows = Object.entries(LIMITS).map(([name, { most, what }]) => [
    what,
    name.endsWith('Bytes') ? `${Math.round(most / 1024)} KiB` : most.toLocaleString('en-US'),
  ])
  const compose = Object.entries(COMPOSE_LIMITS).map(([name, { most, what }]) => [
    what,
    name.endsWith('Bytes') ? `${most / 1024 / 1024} MiB` : most.toLocaleString('en-US'),
  ])
  const resources = Object.entries(RESOURCE_LIMITS).map(
    ([name, { what, limit, per, whenFull }]) => [
      `\`${name}\``,
      what,
      name.endsWith('_bytes') ? `${limit / 1024 / 1024} MiB` : limit.toLocaleString('en-US'),
      per,
      whenFull,
    ],
  )
  return `# Limits

What is larger is refused when it is created or changed, with the limit in the message. What was taken can always be updated, scaled, rolled
back and moved to another node.

${table(['what', 'at most'], rows)}

A service of an earlier release may be larger. It can still be changed as long as it does not grow; its previous spec is kept only where
both fit, and without one there is nothing to roll back to. All changes of one \`stack deploy\` together may have 1.5 MiB.
Deploy a larger stack in steps: first a file with some of its parts, without \`--prune\`, then the whole one.

Large requests that come together are read one after another, because each takes several times its size in a manager's memory. One that
finds no room for 5 seconds is refused with \`Unavailable\`, and nothing of it was done: send it again.

## Compose files
These limits apply to all files of one deploy together, unless they name one file.

${table(['what', 'at most'], compose)}

## Open connections, streams and queues
Each daemon reports these resources as \`skein_resource_in_use{resource}\` and \`skein_resource_limit{resource}\`. Where a limit applies
to each listener, agent or network separately, the gauge shows the fullest. \`SkeinResourceNearLimit\` fires when one stays above 80 %
for 10 minutes ([monitoring](monitoring.md)). On an idle cluster, use that only grows is a leak: please report it. The daemon
option \`resource-limits\` changes the limits of resources whose further work is rejected or dropped ([configuration](configuration.md)).

${table(['resource', 'counts', 'limit', 'per', 'further work'], resources)}
`
}
