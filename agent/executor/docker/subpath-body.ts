// Engines before version 26 ignore a volume mount's Subpath and mount the whole volume. For these
// engines, the pure functions in this module replace each subpath mount with a bind mount whose
// source is prepared by subpaths.ts.
import { StatusError } from '../../../runtime/errors.ts'
import type { CreateBody, MountBody } from './body.ts'
import { SUBPATHS } from './labels.ts'
import { atLeast } from '../../../services/docker/api-compat.ts'

/** API version of Docker Engine 26. */
export const SUBPATH_API = '1.45'

/**
 * The container also mounts each volume in full under this masked directory, so that the engine
 * considers the volume to be in use. `volume rm`, `volume prune`, moves and backups rely on this.
 */
const HIDDEN = '/dev/.skein-volumes'
/**
 * The default masked paths of engines before version 26 (moby oci/defaults.go). Setting MaskedPaths
 * replaces the defaults, so they must be repeated.
 */
const MASKED = [
  '/proc/asound',
  '/proc/acpi',
  '/proc/kcore',
  '/proc/keys',
  '/proc/latency_stats',
  '/proc/timer_list',
  '/proc/timer_stats',
  '/proc/sched_debug',
  '/proc/scsi',
  '/sys/firmware',
  '/sys/devices/virtual/powercap',
]

/**
 * Checks that the engine supports the subpaths of a standalone container. The engine starts such
 * containers without the agent, so the agent cannot emulate subpaths for them.
 * @throws StatusError InvalidArgument if the engine would ignore a subpath
 */
export function requireNativeSubpaths(body: object, apiVersion: string): void {
  if (atLeast(apiVersion, SUBPATH_API)) return
  const { Mounts } = (body as Partial<CreateBody>).HostConfig ?? {}
  const mount = Mounts?.find(each => each.VolumeOptions?.Subpath)
  if (!mount) return
  const message = `mount ${mount.Target}: a volume subpath requires Docker Engine 26 or later for standalone containers; this node's engine has API version ${apiVersion}`
  throw new StatusError('InvalidArgument', message)
}

/**
 * @param mountPoint returns the host path for the nth mount with a subpath
 * @throws StatusError InvalidArgument for a subpath of an anonymous volume
 */
export function withBoundSubpaths(
  body: CreateBody,
  mountPoint: (index: number) => string,
): CreateBody {
  const host = body.HostConfig
  const partial = (host.Mounts ?? []).filter(mount => mount.VolumeOptions?.Subpath)
  const replaced = partial.flatMap((mount, index): MountBody[] => {
    const { Source, Target, ReadOnly = false } = mount
    if (Source === undefined)
      throw new StatusError('InvalidArgument', `mount ${Target}: a subpath requires a named volume`)
    const whole = { Source, Target: `${HIDDEN}/${index}`, VolumeOptions: { NoCopy: true } }
    return [
      { Type: 'bind', Source: mountPoint(index), Target, ReadOnly },
      { Type: 'volume', ...whole, ReadOnly: true },
    ]
  })
  const subpaths = partial.map(({ Source, VolumeOptions }) => [Source, VolumeOptions?.Subpath])
  return {
    ...body,
    Labels: { ...body.Labels, [SUBPATHS]: JSON.stringify(subpaths) },
    HostConfig: {
      ...host,
      Mounts: [...(host.Mounts ?? []).filter(mount => !partial.includes(mount)), ...replaced],
      MaskedPaths: [...(host.MaskedPaths ?? (host.Privileged ? [] : MASKED)), HIDDEN],
    },
  }
}
