import { ClientIp, type Port, type Resources, type Service } from '../../proto/index.ts'
import { clientIpName, protocolName, publishModeName } from '../../services/format/ports.ts'
import { specDrainWaitMs } from '../../services/task/shutdown.ts'
import { phaseTexts } from '../../services/release/rollout.ts'
import { modeName, desiredReplicas } from '../../services/service/service.ts'
import { formatDuration, formatNanoCpus } from '../../services/resource/parse.ts'
import { MOUNT_TYPES, capitalize, updateStateName } from '../../services/kinds/enum-names.ts'
import { timestamp } from '../../services/docker/json.ts'
import { PHASES } from '../../services/docker/swarm/enum-names.ts'
import { bytesText, type PrettyEntry, mapEntries, pretty } from './pretty.ts'
import { routeSummary } from '../../services/routes/describe.ts'
import { routeId } from '../../services/routes/identity.ts'
import { nextRunMs } from '../../services/schedule/ticks.ts'
import { autoscaleText, decisionText } from '../../services/service/autoscale-text.ts'
import { prettyFields } from '../../services/spec/field-table.ts'
import {
  PLACEMENT_FIELDS,
  SCHEDULE_FIELDS,
  SERVICE_FIELDS,
  UPDATE_FIELDS,
} from '../../services/spec/service-fields.ts'

/**
 * Formats the output of `service inspect --pretty`.
 * @param networkName looks up the name of a network by ID
 */
export function prettyService(service: Service, networkName: (id: string) => string): string {
  const { spec, updateStatus } = service
  if (spec === null) return pretty([['ID', service.id]])
  const container = spec.task?.container
  const resources = spec.task?.resources
  return pretty([
    ['ID', service.id],
    ['Name', spec.annotations?.name],
    ['Labels', mapEntries(spec.annotations?.labels)],
    ['Service Mode', capitalize(modeName(spec))],
    ['Replicas', desiredReplicas(spec, service.scaling)],
    ['Autoscaling', autoscaleEntries(service)],
    ['Schedule', scheduleEntries(service)],
    ['Blocked by', service.blockedBy],
    ['Missing copies', service.contentProblem ?? undefined],
    [
      'UpdateStatus',
      updateStatus === null || updateStatus.state === 0
        ? []
        : [
            ['State', updateStateName(updateStatus.state)],
            ['Started', timestamp(updateStatus.startedAtMs)],
            [
              'Completed',
              updateStatus.completedAtMs === 0 ? undefined : timestamp(updateStatus.completedAtMs),
            ],
            ['Message', updateStatus.message],
          ],
    ],
    [
      'Rollout',
      service.rollout === null || service.rollout.message === ''
        ? []
        : [
            ['Phase', capitalize(PHASES[service.rollout.phase] ?? '')],
            ['Since', timestamp(service.rollout.sinceMs)],
            ['Message', service.rollout.message],
          ],
    ],
    ['Phases', phaseTexts(spec).join('; ') || undefined],
    [
      'Placement',
      [
        ['Constraints', spec.task?.placement?.constraints.join(', ')],
        [
          'Preferences',
          spec.task?.placement?.preferences.map(p => `spread=${p.spread}`).join(', '),
        ],
        ...prettyFields(PLACEMENT_FIELDS, spec.task?.placement),
      ],
    ],
    ...prettyFields(SERVICE_FIELDS, spec),
    ['Drain wait', formatDuration(specDrainWaitMs(spec))],
    ['Rebalance', spec.rebalance === null ? undefined : spec.rebalance.auto ? 'auto' : 'off'],
    ['UpdateConfig', prettyFields(UPDATE_FIELDS, spec.update)],
    ['RollbackConfig', prettyFields(UPDATE_FIELDS, spec.rollback)],
    [
      'ContainerSpec',
      [
        ['Image', container?.image],
        ['Command', container?.command.join(' ')],
        ['Args', container?.args.join(' ')],
        ['Env', container?.env.join(' ')],
        ['Dir', container?.dir],
        ['User', container?.user],
        ['Hostname', container?.hostname],
        [
          'Mounts',
          container?.mounts.map(mount => [
            mount.target,
            `${MOUNT_TYPES[mount.type] ?? ''} ${mount.source}${mount.readOnly ? ' (read-only)' : ''}`,
          ]) ?? [],
        ],
        ['Secrets', container?.secrets.map(each => [each.file?.name ?? '', each.secretName]) ?? []],
        ['Configs', container?.configs.map(each => [each.file?.name ?? '', each.configName]) ?? []],
      ],
    ],
    [
      'Resources',
      [
        ['Reservations', resourceEntries(resources?.reservations)],
        ['Limits', resourceEntries(resources?.limits)],
      ],
    ],
    ['Networks', spec.task?.networks.map(network => networkName(network.target)).join(', ')],
    ['Endpoint Mode', spec.endpoint?.mode === 1 ? 'dnsrr' : 'vip'],
    [
      'Ports',
      (service.endpoint?.ports.length ? service.endpoint : spec.endpoint)?.ports.map(portEntry) ??
        [],
    ],
    ['Routes', spec.routes.map(route => [routeId(route), routeSummary(route)])],
  ])
}

function resourceEntries(resources: Resources | null | undefined): readonly PrettyEntry[] {
  const entries: PrettyEntry[] = []
  if (resources?.nanoCpus) entries.push(['CPU', formatNanoCpus(resources.nanoCpus)])
  if (resources?.memoryBytes) entries.push(['Memory', bytesText(resources.memoryBytes)])
  return entries
}

function autoscaleEntries({ spec, scaling }: Service): readonly PrettyEntry[] {
  if (!spec?.autoscale) return []
  const last = scaling?.decisions.at(-1)
  return [
    ['Settings', autoscaleText(spec.autoscale)],
    ['Last decision', last && `${timestamp(last.atMs)}, ${decisionText(last)}`],
    ['Blocked by', scaling?.blockedBy],
  ]
}

function scheduleEntries(service: Service): readonly PrettyEntry[] {
  const schedule = service.spec?.schedule
  if (!schedule) return []
  const { cron, timeZone } = schedule
  return [
    ['Times', cron],
    ['Time zone', timeZone || 'UTC'],
    ['Next run', timestamp(nextRunMs(service) ?? 0)],
    ...prettyFields(SCHEDULE_FIELDS, schedule),
  ]
}

/**
 * Formats a published port as a label such as `80/tcp` and a value such as `10.0.0.5:8080 (ingress,
 * client_ip=proxy_protocol)`.
 */
function portEntry({ target, protocol, published, mode, hostIp, clientIp }: Port): PrettyEntry {
  const where = hostIp === '' ? `${published}` : `${hostIp}:${published}`
  const seen = clientIp === ClientIp.PRESERVE ? '' : `, client_ip=${clientIpName(clientIp)}`
  return [`${target}/${protocolName(protocol)}`, `${where} (${publishModeName(mode)}${seen})`]
}
