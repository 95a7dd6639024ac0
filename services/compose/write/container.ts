// Builds the container-related keys of an exported service.
import type { ContainerSpec, FileTarget } from '../../../proto/index.ts'
import type { FieldName, ContainerFieldValue } from '../../container/fields.ts'
import { visitFields } from '../../container/walk.ts'
import { joiningMode, serviceOfMode } from '../../service/joined.ts'
import { formatDuration } from '../../resource/parse.ts'
import { FILE_MODE, STOP_GRACE_MS } from '../../spec/defaults.ts'
import { unescaped } from '../reader/templates.ts'
import type { WriteContext } from './context.ts'
import { mountKeys } from './mounts.ts'
import type { ComposeKeyMap } from './names.ts'
import { duration, explicit, octal, section, userMap, type ComposeMapping } from './values.ts'
import { writtenStep } from '../service/pre-start.ts'

export function containerKeys(container: ContainerSpec, context: WriteContext): ComposeMapping {
  const { names, configs, secrets } = context
  return {
    entrypoint: container.command,
    command: container.args,
    environment: container.env.map(unescaped),
    ...fieldKeys(container, names),
    user: container.user,
    network_mode: namespaceMode(container.networkMode, names),
    ...mountKeys(container.mounts, names),
    configs: container.configs.map(each => reference(configs.key(each.configName), each.file)),
    secrets: container.secrets.map(each => reference(secrets.key(each.secretName), each.file)),
    dns: container.dns?.nameservers,
    dns_search: container.dns?.search,
    dns_opt: container.dns?.options,
    security_opt: container.securityOptions,
    pre_start: container.preStart?.steps.map(writtenStep),
    pull_policy: container.pull?.policy,
  }
}

/** Converters for fields whose compose representation differs from the stored value. */
const WRITERS: {
  readonly [K in FieldName]?: (value: ContainerFieldValue<K>, names: ComposeKeyMap) => unknown
} = {
  stopGraceMs: ms => (ms === STOP_GRACE_MS ? undefined : formatDuration(ms)),
  healthcheck,
  ulimits: limits =>
    Object.fromEntries(limits.map(({ name, soft, hard }) => [name, { soft, hard }])),
  sysctls: userMap,
  umask: mask => octal(mask) || '0',
  pidMode: namespaceMode,
  ipcMode: namespaceMode,
  postStart: hooks,
  preStop: hooks,
}

function fieldKeys(container: ContainerSpec, names: ComposeKeyMap): ComposeMapping {
  const keys: Record<string, unknown> = {}
  visitFields(container, ({ compose }, value, name) => {
    const write = WRITERS[name]
    if (compose !== undefined) keys[compose] = write ? write(value, names) : explicit(value)
  })
  return keys
}

function namespaceMode(mode: string, names: ComposeKeyMap): string {
  const service = serviceOfMode(mode)
  return service === undefined ? mode : joiningMode(names.service(service))
}

function hooks(given: ContainerSpec['postStart']): readonly ComposeMapping[] {
  return given.map(({ command, user, privileged, dir, env }) => ({
    command,
    user,
    privileged,
    working_dir: dir,
    environment: env,
  }))
}

function healthcheck(check: ContainerFieldValue<'healthcheck'>): unknown {
  return section({
    test: check.test,
    interval: duration(check.intervalMs),
    timeout: duration(check.timeoutMs),
    start_period: duration(check.startPeriodMs),
    start_interval: duration(check.startIntervalMs),
    retries: check.retries || undefined,
  })
}

/**
 * Builds a service's reference to a secret or config. Uses the short form if the target is the key
 * itself and all other settings are defaults.
 */
function reference(source: string, file: FileTarget | null): unknown {
  if (!file) return source
  const { name: target, uid, gid, mode, onChange } = file
  const isUsual = target === source && uid === '0' && gid === '0' && mode === FILE_MODE
  if (isUsual && onChange === '') return source
  return { source, target, uid, gid, mode: octal(mode) || '0', 'x-skein': { on_change: onChange } }
}
