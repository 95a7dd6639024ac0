// Generates docs/reference/limits.md from the limit tables that the managers enforce.
import { GIT_LIMITS, mebibytes } from '../../daemon/git/limits.ts'
import { DATA_MAX } from '../../manager/data/checkpoints/take.ts'
import { MAX_TRANSACTION_BYTES } from '../../manager/state/store/wire.ts'
import { PARTS_MAX } from '../../manager/workloads/stack/model/declared.ts'
import { SET_ASIDE_MAX } from '../../manager/workloads/stack/undo/begin.ts'
import { RESOURCE_LIMITS } from '../../runtime/resource-limits.ts'
import { COMPOSE_LIMITS } from '../../services/compose/limits.ts'
import { BUNDLE_LIMITS } from '../../services/project/bundle.ts'
import { KEEP_MAX } from '../../services/data/checkpoint.ts'
import { LIMITS } from '../../services/spec/limits.ts'
import { table } from './table.ts'

const PARTS = PARTS_MAX.toLocaleString('en-US')

const sizeText = (bytes: number): string =>
  bytes < 1024 ? `${bytes} bytes` : `${Math.round(bytes / 1024)} KiB`

export function limitsPage(): string {
  const rows = Object.entries(LIMITS).map(([name, { most, what }]) => [
    what,
    name.endsWith('Bytes') ? sizeText(most) : most.toLocaleString('en-US'),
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

An object that exceeds a limit is rejected when it is created or updated, and the error states the limit. An accepted object can always be
updated, scaled, rolled back and moved to another node.

${table(['quantity', 'limit'], rows)}

A stack can declare ${PARTS} services, ${PARTS} volumes, ${PARTS} relative paths, and ${PARTS} networks, secrets and configs together.
The changes of one \`stack deploy\` are limited to ${MAX_TRANSACTION_BYTES / 2 ** 20} MiB in total. To deploy a larger stack, first deploy a file with some of its objects, without \`--prune\`, and then the full file.

A [checkpoint](../workloads/checkpoints.md) covers at most ${DATA_MAX} volumes and paths, counting each node's copy. A stack can \`keep\` ${KEEP_MAX} checkpoints, and the set-aside data of ${SET_ASIDE_MAX} rollbacks.

A stack can run 20 [one-off commands](../workloads/run.md) at a time, and keeps the results of about 20 detached ones for a day.

Large requests share [a budget](#open-connections-streams-and-queues), because each uses several times its size in a manager's memory. A gRPC request that has to wait
for more than 5 seconds is rejected with \`Unavailable\`. The rejected request has no effect, so it is safe to retry.

The payload of a Git webhook is limited to 25 MiB, and must arrive within 30 seconds.

## Git checkouts
The limits include submodules and LFS files. A commit that needs more is not deployed.

| quantity | limit |
|---|---|
| download of one commit, without its history | ${mebibytes(GIT_LIMITS.fetchedBytes)} |
| files of a commit | ${mebibytes(GIT_LIMITS.checkoutBytes)} |
| files and directories of a commit | ${GIT_LIMITS.entries.toLocaleString('en-US')} |
| submodules, at any depth | ${GIT_LIMITS.submodules} |
| time for a poll | ${GIT_LIMITS.queryMs / 1_000} s |
| time for the download, and for writing the files | ${GIT_LIMITS.checkoutMs / 60_000} minutes each |
| time for builds and uploads, without the rollout | ${GIT_LIMITS.deployMs / 60_000} minutes |
| output of a deploy; lines are cut after ${GIT_LIMITS.lineCharacters.toLocaleString('en-US')} characters | ${mebibytes(GIT_LIMITS.outputBytes)} |
| memory of each process on the manager; builds run on the builder node | ${mebibytes(GIT_LIMITS.memoryBytes)} |
| temporary files in each sandbox on the manager | ${mebibytes(GIT_LIMITS.temporaryBytes)} |

## Log archive
| quantity | limit |
|---|---|
| text of \`skein logs --grep\` | 1,000 characters |
| [archived logs](../operations/logs.md#how-long-logs-are-kept) of one service on a node; older ones are deleted | 1,000 tasks |
| files in a node's log archive; older ones are deleted | 10,000 |
| time that the removal of a container waits for the copy of its log | 60 s |

## Compose files
Unless a limit mentions a single file, it applies to all files of a deploy combined.

${table(['quantity', 'limit'], compose)}

[Project files](../workloads/host-paths.md#relative-paths) are limited to ${BUNDLE_LIMITS.bytes / 2 ** 30} GiB and ${BUNDLE_LIMITS.entries.toLocaleString('en-US')} entries per path. A larger path is data.

## Open connections, streams and queues
Each daemon reports these resources as \`skein_resource_in_use{resource}\` and \`skein_resource_limit{resource}\`. If a limit applies to each
listener, agent or network separately, the gauge shows the highest usage. The [alert](../operations/monitoring.md#alerting-rules) \`SkeinResourceNearLimit\` fires when
usage stays above 80% of a limit for 10 minutes, except for the queues of backups, copies, data checks and container starts, which are full in normal use. Usage
that keeps growing on an idle cluster indicates a leak. For resources that reject or drop work when they are full, you can change the limit with the daemon option [\`resource-limits\`](configuration.md).

${table(['resource', 'description', 'limit', 'per', 'when full'], resources)}
`
}
