import type { Mount } from '../../proto/index.ts'
import { equal } from '../../runtime/equal.ts'
import { shellQuote } from '../../runtime/text.ts'

/**
 * Network file systems (the local driver's `type` option), whose data is on a server that every
 * node can reach.
 */
const NETWORK_FILE_SYSTEMS: ReadonlySet<string> = new Set([
  'nfs',
  'nfs4',
  'cifs',
  'smb',
  'smb3',
  'smbfs',
  'ceph',
  'glusterfs',
  'lustre',
  'beegfs',
  'fuse.sshfs',
])

/**
 * Whether the volume's data is reachable from every node, so that the volume does not pin tasks to
 * a node. Only the engine's `local` driver is known to store data on the node; plugin drivers are
 * assumed to be remote.
 */
export function isRemote(driver: string, options: Readonly<Record<string, string>>): boolean {
  if (driver !== '' && driver !== 'local') return true
  return NETWORK_FILE_SYSTEMS.has((options['type'] ?? '').trim().toLowerCase())
}

/** The settings that an engine fixes when it creates a volume. */
export interface DriverSettings {
  readonly driver: string
  readonly options: Readonly<Record<string, string>>
}

export function settingsOf({ volumeDriver, volumeOptions }: Mount): DriverSettings {
  return { driver: volumeDriver, options: volumeOptions }
}

export function hasSameSettings(a: DriverSettings, b: DriverSettings): boolean {
  return driverName(a) === driverName(b) && equal(a.options, b.options)
}

/**
 * Whether the volume is only a mount of a share, a directory or a block device. The engine unmounts
 * such a volume before it removes it, so the data stays. A plugin may delete the data instead.
 */
export function isMountOnly(settings: DriverSettings): boolean {
  return driverName(settings) === 'local' && Boolean(settings.options['device'])
}

/** Whether a volume can be recreated with other settings, and later with its own, without loss. */
export function isReplaceable(have: DriverSettings, want: DriverSettings): boolean {
  return isMountOnly(have) && isMountOnly(want) && !hasSameSettings(have, want)
}

/** Returns the host path that a volume with these options binds, if any. */
export function bindDevice(options: DriverSettings['options']): string | undefined {
  const { o: flags = '', device = '' } = options
  const isBind = device.startsWith('/') && flags.split(',').some(flag => /^r?bind$/.test(flag))
  return isBind ? device : undefined
}

export function driverName({ driver }: DriverSettings): string {
  return driver.replace(/:latest$/, '') || 'local'
}

/** Says how to give a volume the settings of its Compose file, if a deploy does not do that. */
export function recreateAdvice(volume: string, stack: string, have: DriverSettings): string {
  const commands = `skein stack rm ${shellQuote(stack)} && skein volume rm ${shellQuote(volume)}`
  const loss = isMountOnly(have) ? '' : ', which can delete its data'
  return `give the volume another name in the file, or remove it${loss}, and deploy again: ${commands}`
}
