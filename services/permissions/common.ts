// Field declarations shared by Skein's specs and Docker API requests.
import { stacksOfLabels } from '../project/compose-project.ts'
import { type FieldPolicy, host, list } from './field.ts'
import { DRIVER_OPTIONS, LABEL_VALUES } from './hidden-values.ts'

type Strings = Readonly<Record<string, string>>

/** Capabilities that Docker Engine grants to every container. */
const DEFAULT_CAPABILITIES: ReadonlySet<string> = new Set(
  'AUDIT_WRITE CHOWN DAC_OVERRIDE FOWNER FSETID KILL MKNOD NET_BIND_SERVICE NET_RAW SETFCAP SETGID SETPCAP SETUID SYS_CHROOT'.split(
    ' ',
  ),
)

/**
 * Log drivers that write only to local files. All other drivers make connections from the host's
 * network.
 */
export const LOCAL_LOG_DRIVERS: readonly string[] = ['', 'json-file', 'local', 'none', 'journald']

export const LABELS: FieldPolicy<Strings> = {
  ...LABEL_VALUES,
  references: labels => stacksOfLabels(labels).map(name => ({ kind: 'stack', name })),
}

/** Declares a setting that grants host access unless it has one of the `harmless` values. */
export function hostUnless(what: string, harmless: readonly string[] = ['']): FieldPolicy<string> {
  return host(value => !harmless.includes(value) && `${what} ${value}`)
}

export const VOLUME_DRIVER = hostUnless('volume driver', ['', 'local'])
/**
 * Volume options grant host access, because the driver runs as root on the host and mounts whatever
 * the options specify.
 */
export const VOLUME_OPTIONS: FieldPolicy<Strings> = {
  ...DRIVER_OPTIONS,
  hostAccess: options => (Object.keys(options).length > 0 ? ['volume driver options'] : []),
}
export const IPC_MODE = hostUnless('ipc mode', ['', 'none', 'private', 'shareable'])
export const OOM_SCORE = host<number>(score => score < 0 && 'a negative oom score')
export const CAPABILITIES = list(
  host<string>(
    name =>
      !DEFAULT_CAPABILITIES.has(name.toUpperCase().replace(/^CAP_/, '')) && `capability ${name}`,
  ),
)
export const SECURITY_OPTIONS = list(
  host<string>(
    option => !/^no-new-privileges(?:[:=]true)?$/.test(option) && `security option ${option}`,
  ),
)
