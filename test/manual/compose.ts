// Generates docs/reference/compose.md from the parser's key tables. The page lists how well each
// Compose key is supported.
import * as tables from '../../services/compose/keys.ts'
import type { KeySupport, ComposeKeyTable } from '../../services/compose/key-support.ts'
import { CHECKPOINT } from '../../services/compose/x-skein/checkpoint.ts'
import { EXTENSION_KEYS, EXTENSIONS } from '../../services/compose/x-skein/extensions.ts'
import {
  STACK_BACKUP,
  VOLUME_BACKUP,
  VOLUME_EXTENSION,
  VOLUME_FAILOVER,
} from '../../services/compose/x-skein/volume-policy.ts'
import { RESTRICTED_VALUES } from './compose-values.ts'
import { cell, table } from './table.ts'
import { BACKUP_KEEP } from '../../services/compose/x-skein/retention.ts'

/** Tables of Compose keys, indexed by the path at which the keys appear in a Compose file. */
export const PLACES: Readonly<Record<string, ComposeKeyTable>> = {
  '': tables.FILE,
  'x-skein': tables.FILE_EXTRA,
  'x-skein.checkpoint': CHECKPOINT,
  'x-skein.backup': STACK_BACKUP,
  'x-skein.paths.PATH': tables.PATH_EXTRA,
  'include[]': tables.INCLUDE,
  'jobs.NAME': tables.JOB,
  'jobs.NAME.triggers': tables.TRIGGERS,
  'jobs.NAME.triggers.schedule[]': tables.TRIGGER_SCHEDULE,
  'services.NAME': tables.SERVICE,
  'services.NAME.extends': tables.EXTENDS,
  'services.NAME.env_file[]': tables.ENV_FILE,
  'services.NAME.build': tables.BUILD,
  'services.NAME.build.secrets[]': tables.BUILD_SECRET,
  'services.NAME.ports[]': tables.PORT,
  'services.NAME.ports[].x-skein': tables.PORT_EXTRA,
  'services.NAME.volumes[]': tables.MOUNT,
  'services.NAME.volumes[].bind': tables.MOUNT_BIND,
  'services.NAME.volumes[].volume': tables.MOUNT_VOLUME,
  'services.NAME.volumes[].tmpfs': tables.MOUNT_TMPFS,
  'services.NAME.volumes[].image': tables.MOUNT_IMAGE,
  'services.NAME.networks.NAME': tables.ATTACHMENT,
  'services.NAME.configs[], secrets[]': tables.REFERENCE,
  'services.NAME.configs[].x-skein, secrets[].x-skein': tables.REFERENCE_EXTRA,
  'services.NAME.healthcheck': tables.HEALTHCHECK,
  'services.NAME.post_start[], pre_stop[]': tables.HOOK,
  'services.NAME.pre_start[]': tables.PRE_START,
  'services.NAME.pre_start[].x-skein': tables.PRE_START_EXTRA,
  'services.NAME.logging': tables.LOGGING,
  'services.NAME.ulimits.NAME': tables.ULIMIT,
  'services.NAME.devices[]': tables.DEVICE,
  'services.NAME.gpus[], deploy.resources.reservations.devices[]': tables.DEVICE_REQUEST,
  'services.NAME.depends_on.NAME': tables.DEPENDENCY,
  'services.NAME.deploy': tables.DEPLOY,
  'services.NAME.deploy.resources': tables.RESOURCES,
  'services.NAME.deploy.resources.limits': tables.LIMITS,
  'services.NAME.deploy.resources.reservations': tables.RESERVATIONS,
  'services.NAME.deploy.resources.reservations.generic_resources[]': tables.GENERIC_RESOURCE,
  'services.NAME.deploy.resources.reservations.generic_resources[].discrete_resource_spec':
    tables.DISCRETE_RESOURCE,
  'services.NAME.deploy.placement': tables.PLACEMENT,
  'services.NAME.deploy.placement.preferences[]': tables.PREFERENCE,
  'services.NAME.deploy.restart_policy': tables.RESTART_POLICY,
  'services.NAME.deploy.update_config, rollback_config': tables.UPDATE_CONFIG,
  'services.NAME.x-skein': EXTENSION_KEYS,
  ...Object.fromEntries(
    Object.values(EXTENSIONS)
      .flatMap(({ keys }) => Object.entries(keys ?? {}))
      .map(([place, keys]) => [`services.NAME.x-skein.${place}`, keys]),
  ),
  'networks.NAME': tables.NETWORK,
  'networks.NAME.ipam': tables.IPAM,
  'networks.NAME.ipam.config[]': tables.SUBNET,
  'volumes.NAME': tables.VOLUME,
  'volumes.NAME.x-skein': VOLUME_EXTENSION,
  'volumes.NAME.x-skein.backup': VOLUME_BACKUP,
  'volumes.NAME.x-skein.backup.keep': BACKUP_KEEP,
  'volumes.NAME.x-skein.failover': VOLUME_FAILOVER,
  'configs.NAME': tables.CONFIG,
  'secrets.NAME': tables.SECRET,
  'configs.NAME.x-skein, secrets.NAME.x-skein': tables.PAYLOAD_EXTRA,
  '*.NAME.external': tables.EXTERNAL,
}

export function composePage(): string {
  const restricted = RESTRICTED_VALUES.map(({ value, result, reason }) => [value, result, reason])
  const standard = Object.entries(PLACES).filter(([place]) => !place.includes('x-skein'))
  const supported = standard.map(([place, keys]) => [
    locationOf(place),
    Object.entries(keys)
      .flatMap(([key, { kind }]) => (kind === 'honoured' ? `\`${key}\`` : []))
      .join(' '),
  ])
  return `# Compose files

\`skein deploy\` accepts files written for \`docker compose\` or \`docker stack deploy\`. If you do not specify a file, it uses the files in
\`COMPOSE_FILE\`, or else the first of \`compose.yaml\`, \`compose.yml\`, \`docker-compose.yml\` and \`docker-compose.yaml\` in the current
directory, together with its override file. It also loads the \`.env\` file next to the first Compose file.

\`--dry-run\` checks a file and shows what would change. It reports every [key that Skein rejects or ignores](#keys):
\`\`\`console
$ skein deploy --dry-run
Warning: /srv/shop/compose.yaml:9:5: services.web.cpu_shares: ignored; use deploy.resources.reservations.cpus instead
Plan for shop
  + network  shop_default
  + service  shop_web
               starts; no automatic rollback (new service)
\`\`\`

As in \`docker compose\`, a deploy waits for a service's [dependencies](../workloads/rollouts.md#dependencies), and starts all other
services concurrently. Bind mounts are [project files or data](../workloads/host-paths.md).

## Skein's own keys
Routes, backups, checkpoints, hooks and the other settings that Compose does not have go under \`x-skein\`.
[The \`x-skein\` keys](compose/x-skein.md) explains each of them, with its default.

## Values and overrides
Files are interpreted as in Docker Compose 5. They can be UTF-8 or UTF-16, with any line endings. There are
[limits](limits.md#compose-files) on how much aliases, variables, \`extends\` and \`include\` can expand a file.

| topic | rule |
|---|---|
| environment | \`environment:\` takes precedence over \`env_file:\`, and later env files take precedence over earlier ones |
| \`\${VAR}\` in an env file | The variable is looked up in the shell and \`.env\`, then in the service's \`environment:\`, then in earlier lines of the service's env files |
| braces in a default | \`\${OPTS:-{}}\` works. With double braces, as in \`\${FORMAT:-{{.x}}}\`, an extra \`}\` is appended if the variable is set |
| unquoted numbers | \`1.10\` becomes \`1.1\` and \`010\` becomes \`8\`, with a warning. \`12e03456\` is out of range and remains a string |
| file modes | \`0400\`, \`"400"\` and \`256\` are equivalent. An unquoted \`440\` is read as decimal, with a warning |
| anchors | An alias refers to the closest preceding anchor with that name |
| \`null\` in an override | \`null\` removes \`command\` and \`entrypoint\`. In \`environment\` and \`build.args\`, it takes the value from your environment. In \`labels\`, it is an empty string. Elsewhere, it has no effect |
| \`!reset\`, \`!override\` | These tags remove or replace the earlier value. A single key of \`environment\` or \`labels\` can be reset only if exactly one earlier file defines that section, as a mapping; otherwise Skein prints a warning |
| multiple documents (\`---\`) | Later documents are treated as overrides. Empty files and documents are ignored |
| files encrypted with SOPS | [Decrypted](../workloads/secrets.md#files-encrypted-with-sops), unless they are bind-mounted. With \`x-skein: { decrypt: false }\`, a secret or config keeps its file as it is |
| unused secrets and configs | Their file, variable or external object does not have to exist. With \`x-skein: { keep: true }\`, an external object must exist, and is not pruned if it belongs to the stack |

Two of these rules differ from Compose. First, \`!reset\` also works inside an anchor and on a key that is merged in with \`<<\`. Second, an
unquoted mode above 511 that makes no sense as a decimal number, such as \`644\` or \`1777\`, is read as octal, with a warning.

## Templates
Nodes expand Go templates such as \`{{.Task.Slot}}\` in environment values, hostnames and mounts. An environment value is treated as a
template only if it uses \`.Service\`, \`.Node\` or \`.Task\`, and contains no unsupported fields or functions. Any other text in braces, such as
\`{{ .Status }}\`, is passed to the container unchanged. To pass one of Skein's fields without expanding it, quote it: \`{{ "{{.Task.Slot}}" }}\`.

## Stack and service names
The stack name is the first of the following that is set: \`--name\`, \`COMPOSE_PROJECT_NAME\`, the last \`name:\` in the files, or the directory
name. The last two are converted to lowercase. The resulting name is available in every file as \`\${COMPOSE_PROJECT_NAME}\`.

In the cluster, a service is named \`STACK_SERVICE\`. If that name is longer than 63 characters, its end is replaced with a hash, and the
deploy prints the resulting name. Other services can still reach the service by the name in the file.

## Volumes of other services
\`volumes_from\` gives a service all the mounts of another service, including inherited mounts. Both services run on the same node. An
anonymous volume that is shared in this way becomes a named volume of the stack, such as \`shop_app-3f0a71c2-1\`, which persists across
updates and \`skein stack rm\`. A \`VOLUME\` declared in an image is shared only if its service lists the path under \`volumes:\`.

Other [anonymous volumes](../workloads/volumes.md#anonymous-volumes) belong to one replica. To avoid losing their data, a deploy does not replace running tasks just to
share their anonymous volumes, and prints a warning instead.

## Ports
A port range can contain at most 1,000 ports, because every node opens each published port and installs rules for it. A service with
\`network_mode: host\` can use any port on its node.

## Names and networks
Services on the same network can reach each other by service name, \`container_name:\`, \`hostname:\` or \`aliases:\`.

\`network_mode: service:NAME\`, \`pid:\` and \`ipc:\` share a namespace with another service's container, such as a VPN client. The task runs on
the same node as that container, starts after it, and is replaced together with it. Publish any ports on the other service. If there are
several replicas, each one joins the container with the same slot number. Other containers can reach the pair by either service name.

## Services that exit
A service without \`restart:\` has completed when it exits with code 0 by itself, so a script runs once. Unlike in \`docker compose\`, it is restarted after
a crash, \`docker stop\`, a restart of its engine, a reboot or the loss of its node. It is also restarted if its node
[cannot tell](../design/tasks.md#completion) how it ended. A signal that bypasses the engine, as from \`kill\` on the host, counts as an exit by itself.

A service with a \`deploy:\` section, \`ports:\`, \`expose:\`, a route or a health check, including its image's, is a server, and is restarted whenever it exits.
Set \`restart: always\` for any other service that must always run. A change between the two kinds replaces no running task, and a task
that started as a server is restarted one last time.

| service | after exiting with code 0 | \`skein deploy\` |
|---|---|---|
| has \`restart: "no"\` | stays stopped until its definition changes | succeeds; fails on any other exit code |
| has \`restart: on-failure\` | stays stopped until its definition changes, but is restarted after a failure | succeeds once the service has exited with code 0 |
| is awaited with \`condition: service_completed_successfully\` | stays stopped until its definition changes; after a failure, it [runs again with the next deploy](../workloads/failed-updates.md#failed-migrations) | succeeds once the service has exited with code 0 |
| has no \`restart:\`, and is not a server | stays stopped until its definition changes | succeeds |
| any other service | is restarted | fails if the service exits twice in a row within 10 s of starting, and suggests \`restart: "no"\` |

\`skein why SERVICE\` gives the same explanation.

## Commands in running containers
\`post_start\` commands run after each task starts, and the task is considered running once they have all succeeded. If a command fails, the
task is stopped and the restart policy applies. \`pre_stop\` commands run before the stop signal is sent, within \`stop_grace_period\`. The task
is stopped even if a \`pre_stop\` command fails. \`pre_start\` steps run in [containers of their own](../workloads/rollouts.md#init-containers).

## Keys
A deploy reports each problem with its file and line. An unknown key is rejected, and the error suggests the most similar known key. Keys
that begin with \`x-\`, other than \`x-skein\`, are free for your own use; a misspelled or misplaced \`x-skein\` causes a warning.

### Rejected keys
${reasonTable('refused')}

### Keys that cause a warning
The deploy continues. These keys have no effect, except that \`container_name\` and the aliases in \`links\` become DNS names.
A key that [restricts access](restrictions.md) is never among them.

${reasonTable('warned')}

### Restricted values
${table(['value', 'result', 'reason'], restricted)}

### Supported keys
The [restricted values](#restricted-values) are the exceptions to this table. The keys under \`x-skein\` have [their own page](compose/x-skein.md).
A [job](../workloads/jobs.md#jobs-in-a-compose-file) also has the keys of a service.

${table(['location', 'keys'], supported)}
`
}

/** Lists keys with the same location and reason in one row. */
function reasonTable(kind: Exclude<KeySupport['kind'], 'honoured'>): string {
  const rows = Object.entries(PLACES).flatMap(([place, keys]) => {
    const matching = Object.entries(keys).flatMap(([key, support]) =>
      support.kind === kind ? [{ key, why: support.why }] : [],
    )
    return [...Map.groupBy(matching, ({ why }) => why)].map(([why, group]) => [
      group.map(({ key }) => `\`${key}\``).join(' '),
      locationOf(place),
      cell(why),
    ])
  })
  return table(['key', 'location', 'reason'], rows)
}

const locationOf = (place: string): string => (place === '' ? 'top level' : `\`${place}\``)
