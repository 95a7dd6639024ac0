// Keys of a written service that configure its containers.
import { type ContainerSpec, type Mount, MountType } from '../../../proto/index.ts'
import type { FieldName } from '../../container/fields.ts'
import { duration } from '../../container/kinds.ts'
import { visitFields } from '../../container/walk.ts'
import { MOUNT_TYPES } from '../../model/words.ts'
import { formatDuration } from '../../resource/parse.ts'
import { FILE_MODE, STOP_GRACE_MS } from '../../spec/defaults.ts'
import { unescaped } from '../reader/templates.ts'
import { volumeName } from '../x-skein/volumes.ts'
import type { Names } from './names.ts'
import { octal, type Values } from './values.ts'

type FileTarget = NonNullable<ContainerSpec['configs'][number]['file']>

export function containerKeys(container: ContainerSpec, names: Names): Values {
  return {
    entrypoint: container.command,
    command: container.args,
    environment: container.env.map(unescaped),
    ...fieldKeys(container),
    user: container.user,
    network_mode: container.networkMode,
    volumes: container.mounts.map(mount => mountOf(mount, names)),
    configs: container.configs.map(({ configName, file }) =>
      reference(names.key(configName), file),
    ),
    secrets: container.secrets.map(({ secretName, file }) =>
      reference(names.key(secretName), file),
    ),
    dns: container.dns?.nameservers,
    dns_search: container.dns?.search,
    dns_opt: container.dns?.options,
    devices: container.devices.map(
      ({ pathOnHost, pathInContainer, permissions }) =>
        `${pathOnHost}:${pathInContainer}:${permissions}`,
    ),
    security_opt: container.securityOptions,
    pull_policy: container.pull?.policy,
  }
}

/** Fields whose value in a compose file is the stored one, or its duration. */
function fieldKeys(container: ContainerSpec): Values {
  const keys: Record<string, unknown> = {}
  visitFields(container, ({ compose, kind }, value, name: FieldName) => {
    if (compose === undefined) return
    if (name === 'stopGraceMs' && value === STOP_GRACE_MS) return
    if (name === 'healthcheck') keys[compose] = healthcheck(container)
    else if (name === 'ulimits')
      keys[compose] = Object.fromEntries(
        container.ulimits.map(({ name, soft, hard }) => [name, { soft, hard }]),
      )
    else keys[compose] = kind === (duration as unknown) ? formatDuration(value as number) : value
  })
  return keys
}

function healthcheck({ healthcheck: check }: ContainerSpec): Values {
  if (!check) return {}
  const time = (ms: number): string | undefined => (ms === 0 ? undefined : formatDuration(ms))
  return {
    test: check.test,
    interval: time(check.intervalMs),
    timeout: time(check.timeoutMs),
    start_period: time(check.startPeriodMs),
    start_interval: time(check.startIntervalMs),
    retries: check.retries || undefined,
  }
}

function mountOf(mount: Mount, names: Names): Values {
  const { type, source, target } = mount
  return {
    type: MOUNT_TYPES[type],
    source: type === MountType.VOLUME ? names.key(volumeName(mount)) : source,
    target,
    read_only: mount.readOnly,
    bind: {
      propagation: mount.bindPropagation,
      create_host_path: mount.bindMustExist ? 'false' : mount.bindCreateSource,
    },
    volume: { nocopy: mount.volumeNoCopy, subpath: mount.volumeSubpath },
    tmpfs: { size: mount.tmpfsSizeBytes || undefined, mode: octal(mount.tmpfsMode) },
    image: { subpath: mount.imageSubpath },
  }
}

/** A secret or config in a service: its key alone, where the file has its name and the defaults. */
function reference(source: string, file: FileTarget | null): unknown {
  if (!file) return source
  const { name: target, uid, gid, mode, onChange } = file
  const isUsual = target === source && uid === '0' && gid === '0' && mode === FILE_MODE
  if (isUsual && onChange === '') return source
  return { source, target, uid, gid, mode: octal(mode), 'x-skein': { on_change: onChange } }
}
