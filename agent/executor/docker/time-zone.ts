// Many distributions have no /etc/timezone, and a host on UTC may have no /etc/localtime. The
// engine would create a directory in their place, which cannot be mounted over the image's file.
import type { HostPaths } from '../../../runtime/host-paths.ts'
import { asObject, type JsonObject } from '../../../runtime/json.ts'
import type { Log } from '../../../runtime/log.ts'
import { timeZoneFileOf } from '../../../services/data/time-zone.ts'

export interface TimeZoneDeps {
  readonly hostPaths: Pick<HostPaths, 'kind'>
  readonly log: Log
}

/** Removes the mounts of time zone files that this host lacks from a container create request. */
export async function withoutMissingTimeZone(
  { hostPaths, log }: TimeZoneDeps,
  body: object,
): Promise<object> {
  let host: JsonObject = asObject(asObject(body)['HostConfig'])
  for (const key of ['Binds', 'Mounts']) {
    const items = host[key]
    if (!Array.isArray(items)) continue
    const kept: unknown[] = []
    for (const item of items) {
      const path = timeZoneFileOf(item)
      if (path === undefined || (await hostPaths.kind(path)) === 'file') kept.push(item)
      else log.info('skipping the mount of a time zone file that this host does not have', { path })
    }
    host = { ...host, [key]: kept }
  }
  return { ...body, HostConfig: host }
}
