import {
  EndpointMode,
  RestartCondition,
  type ServiceSpecInit,
  type TaskSpecInit,
} from '../../../proto/index.ts'
import { ENDPOINT_MODES } from '../../docker/swarm/enum-names.ts'
import { orderFields } from '../../spec/default-order.ts'
import { defaultUpdate, monitorFields, RESTART_DELAY_MS } from '../../spec/defaults.ts'
import { DEPLOY, PLACEMENT, PREFERENCE, RESTART_POLICY, UPDATE_CONFIG } from '../keys.ts'
import type { ComposeReader } from '../reader/reader.ts'
import { readServiceResources, type ServiceResources } from './resources.ts'
import { readComposeFields } from '../../spec/field-table.ts'
import { PLACEMENT_FIELDS, RESTART_FIELDS, UPDATE_FIELDS } from '../../spec/service-fields.ts'
import { isJobSection } from './jobs.ts'

// Reads the `deploy:` section of a service.

const MODES = {
  replicated: 'replicated',
  global: 'global',
  'replicated-job': 'replicatedJob',
  'global-job': 'globalJob',
} as const

const MIGRATION_RESTART = {
  condition: RestartCondition.ON_FAILURE,
  delayMs: RESTART_DELAY_MS,
  unlessFailed: true,
} as const

export interface DeploySection extends Pick<ServiceResources, 'pidsLimit' | 'deviceRequests'> {
  /** The service's mode, policies and endpoint mode. */
  readonly spec: ServiceSpecInit
  readonly labels: Readonly<Record<string, string>>
  readonly task: TaskSpecInit
}

/**
 * Reads a service's `deploy:` section.
 * @param service the service section, which holds the older `restart:` and `scale:` keys
 */
export function readDeploy(
  deploy: ComposeReader | undefined,
  service: ComposeReader,
  isOneOff: boolean,
): DeploySection {
  deploy?.only(DEPLOY)
  const { resources, pidsLimit, deviceRequests } = readServiceResources(deploy, service)
  const mode = readMode(deploy, service)
  const endpoint = deploy?.given('endpoint_mode')?.word(ENDPOINT_MODES)
  return {
    spec: {
      ...mode,
      update: readUpdate(deploy?.get('update_config')),
      rollback: readUpdate(deploy?.get('rollback_config')),
      endpoint: { mode: endpoint ?? EndpointMode.VIP },
    },
    labels: deploy?.get('labels')?.record() ?? {},
    task: {
      ...(resources === undefined ? {} : { resources }),
      restart: readRestart(deploy?.get('restart_policy'), service, isOneOff),
      ...readPlacement(deploy?.get('placement'), mode),
    },
    pidsLimit,
    deviceRequests,
  }
}

function readMode(deploy: ComposeReader | undefined, service: ComposeReader): ServiceSpecInit {
  const isScheduled = isJobSection(service) || service.get('x-skein')?.get('schedule') !== undefined
  const mode =
    deploy?.given('mode')?.choice(MODES) ?? (isScheduled ? 'replicatedJob' : 'replicated')
  const [replicas, scale] = [deploy?.get('replicas'), service.get('scale')]
  if (replicas !== undefined && scale !== undefined && replicas.text() !== scale.text())
    scale.fail(
      `conflicts with deploy.replicas (${replicas.text()}); set only one of them, or use the same number`,
    )
  const count = replicas ?? scale
  if (mode === 'global' || mode === 'globalJob') {
    if (count !== undefined && count.integer(0) !== 1)
      count.warn(`ignored because mode ${deploy?.get('mode')?.text()} runs one task on each node`)
    return mode === 'global' ? { global: {} } : { globalJob: {} }
  }
  const replicaCount = count?.integer(0, 2 ** 32 - 1) ?? 1
  if (mode === 'replicatedJob' && replicaCount === 0)
    count?.warn(
      'using 1 because a job runs at least one task; to disable the job, assign it to a profile',
    )
  return mode === 'replicated'
    ? { replicated: { replicas: replicaCount } }
    : { replicatedJob: { maxConcurrent: replicaCount, totalCompletions: replicaCount } }
}

function readUpdate(reader: ComposeReader | undefined): ServiceSpecInit['update'] {
  if (reader === undefined) return undefined
  reader.only(UPDATE_CONFIG)
  const given = readComposeFields(UPDATE_FIELDS, reader)
  return {
    ...defaultUpdate(),
    ...given,
    ...monitorFields(given.monitorMs),
    ...orderFields(given.order),
  }
}

/**
 * Reads the restart policy. Swarm treats `restart: "no"` as "any", but in Skein it disables
 * restarts. A service whose completion others wait for runs once, as in Compose, but is restarted
 * if it could not start or was interrupted.
 */
function readRestart(
  policy: ComposeReader | undefined,
  service: ComposeReader,
  isOneOff: boolean,
): TaskSpecInit['restart'] {
  const legacy = service.given('restart')
  if (policy !== undefined) {
    legacy?.remark('ignored because deploy.restart_policy is set')
    policy.only(RESTART_POLICY)
    const defaults = { condition: RestartCondition.ANY, delayMs: RESTART_DELAY_MS }
    return { ...defaults, ...readComposeFields(RESTART_FIELDS, policy) }
  }
  if (legacy === undefined) return isOneOff ? MIGRATION_RESTART : undefined
  const [, word = '', attempts = '0'] = /^([a-z-]+)(?::(\d+))?$/.exec(legacy.text()) ?? []
  const delayMs = RESTART_DELAY_MS
  if (word === 'always' || word === 'unless-stopped')
    return { condition: RestartCondition.ANY, delayMs }
  if (word === 'on-failure')
    return { condition: RestartCondition.ON_FAILURE, maxAttempts: Number(attempts), delayMs }
  if (word === 'no' || word === 'false')
    return isOneOff ? MIGRATION_RESTART : { condition: RestartCondition.NONE }
  return legacy.fail(`must be no, always, unless-stopped or on-failure[:N], got "${legacy.text()}"`)
}

function readPlacement(reader: ComposeReader | undefined, mode: ServiceSpecInit): TaskSpecInit {
  if (reader === undefined) return {}
  reader.only(PLACEMENT)
  const preferences =
    reader.get('preferences')?.each(item => ({
      spread: item.only(PREFERENCE).get('spread')?.text() ?? item.fail('"spread" is required'),
    })) ?? []
  const perNode = reader.get('max_replicas_per_node')
  const isGlobal = mode.global !== undefined || mode.globalJob !== undefined
  if (isGlobal) perNode?.warn('ignored because a global service runs one task on each node')
  return {
    placement: {
      constraints: reader.get('constraints')?.oneOrMore() ?? [],
      preferences,
      ...readComposeFields(PLACEMENT_FIELDS, reader, isGlobal ? ['maxReplicasPerNode'] : []),
    },
  }
}
