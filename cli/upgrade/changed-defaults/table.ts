// The defaults that this release changes, and how to find the objects that each of them affects.
// The next release replaces this table (docs/contributing/release.md).
// @see docs/start/release-notes.md#changed-defaults
import { PublishMode, UpdateOrder } from '../../../proto/index.ts'
import { pausesIfNeeded } from '../../../services/backup/mode.ts'
import { PATH_LABEL } from '../../../services/data/bound-volume.ts'
import { claimsOfSpec } from '../../../services/data/claims.ts'
import {
  isAnonymousMount,
  isPreferredTarget,
  isScratchTarget,
} from '../../../services/data/kept-volumes.ts'
import { builtImagesOf } from '../../../services/image/built-images.ts'
import { displayName, findByIdOrName, nameOf } from '../../../services/kinds/object-names.ts'
import { HOST_BINDING_OPTION } from '../../../services/net/driver-options.ts'
import { PermissionSet } from '../../../services/permissions/permissions.ts'
import { containsProject } from '../../../services/project/project-path.ts'
import { migrationNames, runsOnce } from '../../../services/release/migrations.ts'
import { stepsOf } from '../../../services/release/pre-start.ts'
import { isJob } from '../../../services/service/service.ts'
import {
  declaresSharedData,
  hasDefaultOrder,
  isExplicitStopFirst,
  movesStopFirst,
} from '../../../services/spec/default-order.ts'
import { exclusiveReason } from '../../../services/task/overlap.ts'
import {
  backups,
  byHost,
  type Finder,
  hasData,
  hasOnlyInternalNetworks,
  isDatabase,
  isFileKnown,
  lacksAddress,
  remoteSecret,
  services,
  stacks,
  stepsInherit,
  workloads,
} from './finders.ts'

/** The table applies while a node runs a version that starts with this. */
export const CHANGED_SINCE = '0.6.'

export interface ChangedDefault {
  /** Whether the operator has to act before or after the upgrade. */
  readonly when: 'before' | 'after'
  readonly change: string
  readonly action: string
  /** Lists the affected objects. */
  readonly find: Finder
}

export const CHANGED_DEFAULTS: readonly ChangedDefault[] = [
  {
    when: 'before',
    change: 'Rules in DOCKER-USER also apply to the routing mesh and to standalone containers.',
    action: 'Make sure that these rules allow the ports that must stay public.',
    find: byHost(({ rules }) => rules),
  },
  {
    when: 'before',
    change: 'Metrics need a token, except on localhost. These clients use the metrics port.',
    action:
      'If one is a scraper, keep it working with SKEIN_METRICS_OPEN_TO=loopback,CIDR in the environment of each daemon, until you have given it the token.',
    find: byHost(({ metricsClients }) => metricsClients),
  },
  {
    when: 'before',
    change: 'Label values and commands are hidden from clients without the "secrets" permission.',
    action: 'Give that permission to those that read labels, such as Traefik or Prometheus.',
    find: ({ tokens }) =>
      tokens.flatMap(({ name, grants }) => {
        const permissions = new PermissionSet(grants)
        const viewed = grants.flatMap(({ rights, stacks }) =>
          rights.includes('view') ? stacks : [],
        )
        return viewed.every(stack => permissions.allows('secrets', stack)) ? [] : name
      }),
  },
  {
    when: 'before',
    change: "A container that has only internal networks cannot use the host's DNS servers.",
    action: 'If it looks up an external name at startup, add the name to extra_hosts.',
    find: workloads(({ task, ports, routes }, facts) => {
      const isOnIngress = routes.length > 0 || ports.some(({ mode }) => mode !== PublishMode.HOST)
      return !isOnIngress && hasOnlyInternalNetworks(task, facts)
    }),
  },
  {
    when: 'after',
    change: 'New clusters encrypt the traffic between nodes, but these networks stay unencrypted.',
    action: 'Once you no longer need to downgrade, run: skein network encrypt',
    find: ({ nodes, networks }) =>
      networks.flatMap(network => {
        const { configFrom, ingress, driverOptions } = network.spec ?? {}
        const hasOptedOut = driverOptions?.['encrypted'] === 'false' && !ingress
        const isExposed = nodes.length > 1 && !configFrom && !network.encrypted && !hasOptedOut
        return isExposed ? `network ${displayName(network)}` : []
      }),
  },
  {
    when: 'after',
    change: 'A new remote backup needs its own password. These backups have the default one.',
    action: 'Change the password. For the commands, run: skein status',
    find: backups((backup, facts) => remoteSecret(backup, facts) === ''),
  },
  {
    when: 'after',
    change:
      'A deploy builds an image again when its source has changed, and each stack has its own builds. An image from before the upgrade stays.',
    action: 'If the Compose file builds the image, deploy once with --build.',
    // A file that builds images is never stored, and a Git link has always built them.
    find: services(
      (service, { links }) =>
        service.stack &&
        !isFileKnown(service.stack) &&
        !links.some(link => nameOf(link) === nameOf(service.stack)) &&
        builtImagesOf(service.spec.task?.container, service).length > 0,
    ),
  },
  {
    when: 'after',
    change: 'A deploy rejects settings that it used to ignore.',
    action: 'Correct the Compose file before the next deploy.',
    find: ({ stacks }) =>
      stacks.flatMap(stack => stack.errors?.map(error => `stack ${nameOf(stack)}: ${error}`) ?? []),
  },
  {
    when: 'after',
    change:
      'A port without an address is published only at the host_binding_ipv4 of its network, and is rejected if all networks are internal.',
    action: 'To keep the port public, write it as 0.0.0.0:PORT:PORT in the Compose file.',
    find: services(({ spec, stack, declared }, facts) => {
      const hasBinding = stack?.file?.networks
        .values()
        .filter(({ name }) => declared?.task?.networks.some(({ target }) => target === name))
        .some(network => !network.external && network.spec.driverOptions?.[HOST_BINDING_OPTION])
      const isPrivate = hasBinding || (stack && hasOnlyInternalNetworks(spec.task, facts))
      return isPrivate && spec.endpoint?.ports.some(lacksAddress)
    }),
  },
  {
    when: 'after',
    change: 'The keys umask and cgroup take effect, so the next deploy replaces these tasks.',
    action: 'Remove the key if you do not want it. A umask requires Docker Engine 29.8.',
    find: services(({ declared }) => {
      const { umask, cgroupnsMode } = declared?.task?.container ?? {}
      return (umask ?? cgroupnsMode) !== undefined
    }),
  },
  {
    when: 'after',
    change: 'A sole replica with writable data stops before its pre_start steps.',
    action: 'If a step needs the running service, make it a "before" hook.',
    find: services(
      service =>
        stepsOf(service.spec).length > 0 &&
        service.spec.replicated?.replicas === 1 &&
        hasData(service),
    ),
  },
  {
    when: 'after',
    change:
      "A pre_start step inherits its service's entrypoint, command, user, privileged, read_only and cap_drop.",
    action: 'Set them on each step that needs other values.',
    find: services(({ spec }) => stepsInherit(spec)),
  },
  {
    when: 'after',
    change: 'With "shared: true" and "order: start-first", two versions write to the data at once.',
    action: 'Set "order: stop-first" if they must not, as with SQLite.',
    find: services(({ spec }) => declaresSharedData(spec)),
  },
  {
    when: 'after',
    change: 'A rollback is start-first if the update is, unless the file sets its order.',
    action: 'To keep the old order, set "rollback_config.order: stop-first".',
    find: services(
      ({ spec, stack, declared }) =>
        stack !== undefined &&
        spec.update?.order === UpdateOrder.START_FIRST &&
        spec.rollback?.order === UpdateOrder.STOP_FIRST &&
        (!declared?.rollback || hasDefaultOrder(declared.rollback)),
    ),
  },
  {
    when: 'after',
    change: 'These services have no restart policy, and stay stopped if they exit with code 0.',
    action: 'Set "restart: always" on a worker that exits in order to be restarted.',
    find: services(({ declared }) => declared?.task?.restart?.unlessCompleted),
  },
  {
    when: 'after',
    change: 'A failed migration is not retried, or gets five attempts with "restart: on-failure".',
    action: 'Make it depend on its database with "condition: service_healthy".',
    find: facts => {
      const names = migrationNames(facts.services.map(({ spec }) => spec))
      return services(
        service =>
          names.has(nameOf(service)) &&
          runsOnce(service.spec) &&
          !service.spec.task?.restart?.maxAttempts,
      )(facts)
    },
  },
  {
    when: 'after',
    change: 'A recognized database keeps its image when the tag moves.',
    action: 'To follow the tag, set "pull_policy: always".',
    find: services((service, facts) => {
      const { container } = service.spec.task ?? {}
      const isFixed = container?.image.includes('@') || builtImagesOf(container, service).length > 0
      const isChosen = isFixed || container?.pull?.policy === 'always'
      return service.stack && !isChosen && isDatabase(service, facts)
    }),
  },
  {
    when: 'after',
    change: 'A drain stops a sole replica first if it has no route or published port.',
    action: 'Set "update_config.order: start-first" if it may run twice.',
    find: services((service, { nodes }) => {
      const { spec, stack } = service
      const didAlready =
        isExplicitStopFirst(spec.update) || exclusiveReason(spec) || hasData(service)
      return nodes.length > 1 && !didAlready && movesStopFirst(spec, stack !== undefined)
    }),
  },
  {
    when: 'after',
    change: 'The health check does not kill a task with data that has never been healthy.',
    action: 'Restart such a task yourself if it hangs.',
    find: services(service => {
      const check = service.spec.task?.container?.healthcheck
      return service.stack && check && check.test[0] !== 'NONE' && hasData(service)
    }),
  },
  {
    when: 'after',
    change: 'Skein restores no checkpoint by itself.',
    action: 'After a failed deploy, run the rollback that it prints, or let your CI job run it.',
    find: stacks(({ checkpointSettings }) => checkpointSettings?.enabled),
  },
  {
    when: 'after',
    change: "A checkpoint leaves out the project's own directory.",
    action: 'Give the data in it a separate mount, such as ./data:/app/data.',
    find: services(
      ({ spec, stack }, { volumes }) =>
        stack?.checkpointSettings?.enabled &&
        claimsOfSpec(spec.task).some(({ name, subpath, writes }) => {
          const labels = findByIdOrName(volumes, name)?.spec?.annotations?.labels
          return writes && subpath === '' && containsProject(labels?.[PATH_LABEL] ?? '')
        }),
    ),
  },
  {
    when: 'after',
    change: 'A Git link does not roll back once a new image has run on the data.',
    action: 'To roll back anyway, add "x-skein: { atomic: true }" to the Compose file.',
    find: stacks(
      (stack, facts) =>
        !stack.atomic &&
        facts.links.some(link => nameOf(link) === nameOf(stack)) &&
        facts.services.some(service => service.stack === stack && hasData(service)),
    ),
  },
  {
    when: 'after',
    change: "A volume's backup pauses its containers if any file is modified while it is read.",
    action: 'Set "mode: live" if they must never pause.',
    find: backups(pausesIfNeeded),
  },
  {
    when: 'after',
    change:
      'Only --snapshot restores a backup that may be inconsistent, as the latest one here is.',
    action: 'Pass --snapshot instead of --force or --at.',
    find: backups(({ torn }) => torn),
  },
  {
    when: 'after',
    change: 'The command before a backup runs with pipefail.',
    action: 'If a part of its pipeline may fail harmlessly, write it as { COMMAND || true; }.',
    find: backups(({ before }) => before.replaceAll('||', '').includes('|')),
  },
  {
    when: 'after',
    change: 'A task with files in an anonymous volume waits for its node if that is lost.',
    action: 'If the files are disposable, mount a tmpfs or declare "locality: preferred".',
    find: services(
      ({ spec, keptVolumes }, { nodes }) =>
        nodes.length > 1 &&
        spec.mode === 'replicated' &&
        keptVolumes?.slots
          .flatMap(({ volumes }) => Object.keys(volumes))
          .some(target => !isPreferredTarget(spec.task, target)),
    ),
  },
  {
    when: 'after',
    change:
      'The anonymous volumes that a job writes to are set aside, and it waits once it has 100.',
    action: 'If the files are disposable, mount a tmpfs or declare "locality: preferred".',
    find: services(
      ({ spec }) =>
        isJob(spec) &&
        spec.task?.container?.mounts
          .filter(mount => isAnonymousMount(mount) && !mount.readOnly)
          .some(({ target }) => !isScratchTarget(target) && !isPreferredTarget(spec.task, target)),
    ),
  },
  {
    when: 'after',
    change: 'When you start a scheduled job manually, it first runs or awaits its depends_on.',
    action: 'To skip them in a script, use "run" instead of "job run".',
    find: services(({ spec }) => spec.schedule && spec.rollout?.dependsOn.length),
  },
]
