// Lists what the cluster does for a stack, and Compose will not.
import { MountType } from '../../../proto/index.ts'
import { shellQuote } from '../../../runtime/text.ts'
import { backupsOf } from '../../backup/destinations.ts'
import { volumeOfMount } from '../../data/bound-volume.ts'
import { writableCopies } from '../../project/carried-files.ts'
import { nameOf } from '../../kinds/object-names.ts'
import { desiredReplicas, isGlobal, isJob } from '../../service/service.ts'
import type { ComposeSections } from '../write/compose-text.ts'
import { pruned } from '../write/values.ts'
import type { ExportedReplica, StackSnapshot } from './replicas.ts'
import { hasAddressRange } from './service.ts'
import { isManual } from '../../schedule/manual.ts'

/** The `x-skein` keys that have a sentence of their own. */
const EXPLAINED = new Set(['routes', 'schedule', 'before', 'after'])

export function lostFeatures(
  replicas: readonly ExportedReplica[],
  { services, networks }: ComposeSections,
  { volumes, checkpoint }: StackSnapshot,
): readonly string[] {
  const mounts = replicas.flatMap(({ container }) => container.mounts)
  const mounted = new Set(mounts.map(mount => volumeOfMount(mount)?.name))
  const hasSubpaths = mounts.some(each => each.type === MountType.VOLUME && each.volumeSubpath)
  return [
    ...replicas
      .filter(({ key, serviceKey }) => key === serviceKey)
      .flatMap(replica => {
        const keys = Object.keys(pruned(services[replica.key]?.['x-skein']) ?? {})
        const others = replicas.filter(each => each !== replica && each.service === replica.service)
        const sentences = [...ofReplicas(replica, others), ...ofSettings(replica, keys)]
        return sentences.flatMap(text => (text ? `${replica.key}: ${text}` : []))
      }),
    ...volumes
      .filter(each => mounted.has(nameOf(each)) && (backupsOf(each).length > 0 || each.failover))
      .map(volume => `${nameOf(volume)}: the volume is not backed up, and does not fail over.`),
    ...Object.entries(networks)
      .filter(([, declared]) => Reflect.get(declared ?? {}, 'external'))
      .map(([key]) => `${key}: the network does not reach the services that stay in the cluster.`),
    ...(checkpoint?.enabled
      ? ['No checkpoint is taken before an update, so a rollback cannot restore the data.']
      : []),
    ...(hasSubpaths ? ['Mounting a part of a volume requires Docker Engine 26 or later.'] : []),
    'Networks are bridges on one host instead of overlay networks. They have no virtual IP addresses, so names also resolve to unhealthy containers.',
    'Nothing replaces an unhealthy container or a lost host. Updates stop a container before they start its replacement, and are not rolled back.',
  ]
}

type Sentences = readonly (string | false | undefined)[]

function ofReplicas(replica: ExportedReplica, others: readonly ExportedReplica[]): Sentences {
  const { spec, service, limit, container } = replica
  const wanted = desiredReplicas(spec, service.scaling)
  const isSplit = others.length > 0
  return [
    isGlobal(spec) && 'one container runs instead of one on each node.',
    isSplit &&
      `its replicas differ, so each further one is a service of its own: ${others.map(({ key }) => key).join(', ')}.`,
    limit === 'copies' &&
      `one replica runs instead of ${wanted}, because each has its own copy of the data under the same name.`,
    limit === 'port' &&
      (isSplit && container.networkMode !== 'host'
        ? 'only the first replica publishes ports.'
        : `${isSplit ? 'only one replica can run' : `one replica runs instead of ${wanted}`}, because containers cannot share a port.`),
    Boolean(spec.task?.placement?.constraints.length || spec.task?.placement?.preferences.length) &&
      'placement constraints and preferences do not apply.',
  ]
}

function ofSettings({ spec, key }: ExportedReplica, extensions: readonly string[]): Sentences {
  const { routes, schedule, endpoint, task } = spec
  const run = `docker compose run --rm ${shellQuote(key)}`
  const addresses = routes.map(({ host, path }) => host + (path === '/' ? '' : path))
  const ignored = extensions.filter(name => !EXPLAINED.has(name))
  const copies = writableCopies(spec)
  const { configs = [], secrets = [] } = task?.container ?? {}
  return [
    routes.length > 0 &&
      `nothing serves its routes (${addresses.join(', ')}), applies their access rules or renews their certificates. Add a reverse proxy.`,
    schedule
      ? !isManual(schedule) &&
        `the schedule "${schedule.cron}" (${schedule.timeZone || 'UTC'}) does not run. Let cron run: ${run}`
      : isJob(spec) && 'the job runs with every "docker compose up".',
    ...(['before', 'after'] as const).map(kind => {
      const command = spec.rollout?.[kind]?.command.map(shellQuote).join(' ')
      return extensions.includes(kind) && `its "${kind}" hook does not run. Use: ${run} ${command}`
    }),
    ...(endpoint?.ports ?? [])
      .filter(hasAddressRange)
      .map(({ target, hostIp }) => `port ${target} is published on 127.0.0.1, not on ${hostIp}.`),
    copies.length > 0 &&
      `${copies.join(', ')} starts with the deployed files, without what containers have written.`,
    [...configs, ...secrets].some(({ file }) => file?.onChange) &&
      'a changed config or secret sends no signal.',
    ignored.length > 0 && `Compose ignores ${ignored.map(name => `x-skein.${name}`).join(', ')}.`,
  ]
}
