import type { DeviceInit, DeviceRequestInit } from '../../../proto/index.ts'
import { ALL_DEVICES, GPU_KIND } from '../../resource/demand.ts'
import { DEVICE, DEVICE_REQUEST } from '../keys.ts'
import { readNamedText } from '../reader/path.ts'
import type { ComposeReader } from '../reader/reader.ts'
import type { ComposeContext } from '../context.ts'

// Compose keys that give a container access to its host: devices, GPUs and security options.

/** Matches a Container Device Interface (CDI) device name, such as `vendor.com/class=name`. */
const CDI = /^[a-z0-9][a-z0-9.-]*\/[a-z0-9][\w.-]*=[\w.:-]+$/i

/** Reads `devices:` (device paths and Container Device Interface names) and `gpus:`. */
export function readDevices(service: ComposeReader): {
  readonly devices: readonly DeviceInit[]
  readonly deviceRequests: readonly DeviceRequestInit[]
} {
  const items = service.get('devices')?.items() ?? []
  const cdi = items.filter(item => !item.isMap && CDI.test(item.text())).map(item => item.text())
  return {
    devices: items.filter(item => item.isMap || !CDI.test(item.text())).map(readDevice),
    deviceRequests: [
      ...(cdi.length === 0 ? [] : [{ driver: 'cdi', deviceIds: cdi }]),
      ...readGpus(service.get('gpus')),
    ],
  }
}

/**
 * Parses a device: `/dev/a`, `/dev/a:/dev/b`, `/dev/a:rw`, `/dev/a:/dev/b:rw`, or the long form.
 */
function readDevice(reader: ComposeReader): DeviceInit {
  if (reader.isMap) {
    reader.only(DEVICE)
    const source = reader.get('source')?.text() ?? reader.fail('"source" is required')
    return {
      pathOnHost: source,
      pathInContainer: reader.get('target')?.text() ?? source,
      permissions: reader.given('permissions')?.text() ?? 'rwm',
    }
  }
  const [host = '', second = host, permissions] = reader.text().split(':')
  return /^[rwm]{1,3}$/.test(second)
    ? { pathOnHost: host, pathInContainer: host, permissions: second }
    : { pathOnHost: host, pathInContainer: second, permissions: permissions || 'rwm' }
}

/**
 * Reads `gpus: all` or a list of device requests. The `gpu` capability is added to each request.
 */
function readGpus(reader: ComposeReader | undefined): readonly DeviceRequestInit[] {
  if (reader === undefined) return []
  if (!reader.isList) {
    if (reader.text() !== 'all') return reader.fail('must be "all" or a list of device requests')
    return [{ count: ALL_DEVICES, capabilities: [GPU_KIND] }]
  }
  return reader.items().map(item => {
    const request = readDeviceRequest(item)
    return { ...request, capabilities: [...new Set([...(request.capabilities ?? []), GPU_KIND])] }
  })
}

/**
 * Reads one entry of `deploy.resources.reservations.devices`. An entry without `count` or
 * `device_ids` requests all devices.
 */
export function readDeviceRequest(reader: ComposeReader): DeviceRequestInit {
  reader.only(DEVICE_REQUEST)
  const count = reader.get('count')
  const texts = (key: string): readonly string[] => reader.get(key)?.texts() ?? []
  const ids = texts('device_ids')
  if (count !== undefined && ids.length > 0)
    reader.fail('specify either count or device_ids, not both')
  const isAll = count === undefined || /^(?:all|-1)$/i.test(count.text())
  const deviceCount = isAll ? ALL_DEVICES : count.integer(1)
  return {
    driver: reader.get('driver')?.text() ?? '',
    count: ids.length > 0 ? 0 : deviceCount,
    deviceIds: ids,
    capabilities: texts('capabilities'),
    options: reader.get('options')?.record() ?? {},
  }
}

/** Reads a security option. A seccomp profile is inlined, so that it is the same on every node. */
export function readSecurityOption(reader: ComposeReader, context: ComposeContext): string {
  const text = reader.text()
  const [, file] = /^seccomp[=:](.+)$/s.exec(text) ?? []
  if (file === undefined || file === 'unconfined' || file === 'builtin') return text
  // An exported compose file contains the profile inline instead of a path to it.
  const profile = file.startsWith('{') ? file : readNamedText(file, context.options, reader)
  return `seccomp=${reader.tried(() => JSON.stringify(JSON.parse(profile)))}`
}
