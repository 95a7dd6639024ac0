// Declares the daemon's options. `daemon/config.ts` derives a flag, a configuration file key and an
// environment variable from each declaration, and docs/reference/configuration.md is generated from
// them.
import { hostname } from 'node:os'
import { splitAddress } from '../runtime/address.ts'
import type { Level } from '../runtime/log.ts'
import { parseResourceLimits } from '../runtime/resource-limits.ts'
import { parseNodeGeneric } from '../services/resource/generic.ts'
import { parseBytes, parseLongDurationMs } from '../services/resource/parse.ts'
import { parseTrustedClients } from './api/monitoring/access.ts'

export interface DaemonOption<T extends string | number = string | number> {
  /** The default value. */
  readonly initial: T
  /**
   * The placeholder for the option's value in the help output, such as `dir` in `--data-dir <dir>`.
   */
  readonly value: string
  readonly description: string
  /** @throws Error if the string is not a valid value for this option */
  readonly check?: (text: string) => void
  /** The allowed values, if the option is an enumeration. */
  readonly choices?: readonly T[]
  /**
   * Another name for the option, which is accepted as a flag, an environment variable and a
   * configuration key.
   */
  readonly alias?: string
}

const LEVELS: readonly Level[] = ['debug', 'info', 'warn', 'error']

/** Declares a string option. An empty default means that the option is unset. */
const text = (initial: string, value: string, description: string): DaemonOption<string> => ({
  initial,
  value,
  description,
})

/** Declares an option whose value is a positive number. */
const number = (initial: number, value: string, description: string): DaemonOption<number> => ({
  initial,
  value,
  description,
})

const address = (initial: string, description: string): DaemonOption<string> => ({
  ...text(initial, 'host:port', description),
  check: splitAddress,
})

const logLevel: DaemonOption<Level> = {
  initial: 'info',
  value: 'level',
  description: 'minimum severity of the messages to log',
  choices: LEVELS,
}

const hostChecks: DaemonOption<'enforce' | 'warn'> = {
  initial: 'enforce',
  value: 'mode',
  description: 'whether a failed host check stops swarm init and swarm join, or is only a warning',
  choices: ['enforce', 'warn'],
}

const GENERAL = {
  dataDir: text(
    '/var/lib/skein',
    'dir',
    "data directory, which stores the node's persistent state",
  ),
  runDir: text('/run/skein', 'dir', 'runtime directory for sockets and secrets'),
  hostname: text(hostname(), 'name', "node name (default: the machine's hostname)"),
  logLevel,
  engineSocket: text('/var/run/docker.sock', 'path', 'path to the Docker Engine socket'),
  hostChecks,
  hostRoot: text(
    '/',
    'path',
    "mount point of the host's root directory when the daemon runs in a container",
  ),
  /** These resources are added to the ones that the daemon detects. */
  nodeGenericResources: {
    ...text(
      '',
      'list',
      'generic resources that tasks can reserve on this node, e.g. usb=/dev/ttyUSB0,licence=3',
    ),
    check: parseNodeGeneric,
  },
  resourceLimits: {
    ...text(
      '',
      'list',
      'limits on open connections and streams, e.g. watches=20000,engine_relays=8192',
    ),
    check: parseResourceLimits,
  },
}

const DISK = {
  taskLogMaxSize: {
    ...text(
      '10m',
      'size',
      'size at which a task\'s log is rotated, unless the service or the engine configures logging, or "off"',
    ),
    check: (size: string): void => {
      if (!/^(?:off|[1-9]\d{0,5}[kmg])$/.test(size))
        throw new Error(`expected a size such as 500k, 10m or 1g, or "off", got "${size}"`)
    },
  },
  taskLogMaxFiles: number(3, 'n', 'number of log files to keep for each task'),
  logRetention: {
    ...text('7d', 'duration', 'how long to keep the logs of removed tasks and of requests'),
    check: (duration: string): void => {
      if (parseLongDurationMs(duration) < 1_000)
        throw new Error(`expected a duration of at least 1s, such as 12h or 7d, got "${duration}"`)
    },
  },
  logArchiveSize: {
    ...text(
      '1GiB',
      'size',
      'disk space for the logs of removed tasks and of requests; 0 keeps none',
    ),
    check: (size: string): void => {
      if (parseBytes(size) > 0 && parseBytes(size) < 2 ** 16)
        throw new Error(`expected 0 or a size of at least 64k, such as 500m or 2g, got "${size}"`)
    },
  },
  gcHighPercent: number(
    85,
    'n',
    'disk usage above which unused images and build cache are removed; 100 disables removal',
  ),
  gcLowPercent: number(80, 'n', 'disk usage at which the removal of images and build cache stops'),
  diskPressurePercent: number(
    95,
    'n',
    'disk usage above which the node accepts no new tasks; 100 disables the check',
  ),
  diskBasisGib: number(
    64,
    'n',
    'on a disk larger than this many GiB, keep only as much space free as on a disk of this size',
  ),
  /** Docker Engine does not report this directory. */
  containerdDir: text(
    '/var/lib/containerd',
    'dir',
    "containerd's root directory, which is also measured if the engine stores its images there",
  ),
}

const NETWORK = {
  listen: address('0.0.0.0:2377', 'address on which a manager listens for cluster traffic (gRPC)'),
  metricsListen: address('0.0.0.0:9477', 'listen address for metrics and health checks'),
  metricsOpenTo: {
    ...text(
      'loopback',
      'list',
      'clients that may read metrics without TLS and the token, e.g. loopback,10.0.0.0/24, or "none"',
    ),
    check: parseTrustedClients,
  },
  /** This port is open only while a volume is being moved between nodes. */
  volumeListen: address(
    '0.0.0.0:2378',
    'listen address for transferring volume data to other nodes',
  ),
  haproxy: text('haproxy', 'path', 'name or path of the HAProxy binary, which serves routes'),
  networkKeyHours: number(
    720,
    'h',
    "rotation interval of the node's network encryption key, in hours",
  ),
}

const HTTPS_API = {
  apiListen: {
    ...text(
      '0.0.0.0:2443',
      'host:port',
      'HTTPS address on which a manager serves the console and remote clients, or "off" to disable',
    ),
    check: (at: string): void => {
      if (at !== 'off') splitAddress(at)
    },
    alias: 'peopleListen',
  },
  apiNames: {
    ...text('', 'list', "additional DNS names to include in this manager's HTTPS certificate"),
    alias: 'peopleNames',
  },
  apiTlsCert: {
    ...text('', 'file', 'TLS certificate for --api-listen (default: issued by the cluster CA)'),
    alias: 'peopleTlsCert',
  },
  apiTlsKey: { ...text('', 'file', 'private key for --api-tls-cert'), alias: 'peopleTlsKey' },
  /** Entries are sent in RFC 5424 format. */
  auditSyslog: text(
    '',
    'target',
    'also send the audit log to syslog at /dev/log, udp://host:port or tcp://host:port',
  ),
}

const DOCKER_API = {
  dockerListen: address(
    '',
    'serve the Docker API over TLS on this address, in addition to the Unix socket',
  ),
  dockerTlsCa: text('', 'file', 'CA certificate used to verify clients of --docker-listen'),
  dockerTlsCert: text('', 'file', 'TLS certificate for --docker-listen'),
  dockerTlsKey: text('', 'file', 'private key for --docker-tls-cert'),
}

const OIDC = {
  oidcIssuer: text('', 'url', 'issuer URL of the OpenID Connect provider that authenticates users'),
  oidcClientId: text('skein', 'id', 'client ID registered with the provider'),
  oidcClientSecretFile: text('', 'file', 'file that contains the client secret'),
  oidcScope: text(
    '',
    'scopes',
    'scopes to request (default: openid profile email, plus groups if the provider supports it)',
  ),
  /** The claim is read from the ID token or from the UserInfo endpoint. */
  oidcGroupsClaim: text('groups', 'name', "claim that lists the user's groups"),
  oidcRoles: text(
    '',
    'list',
    'mapping from groups or claims to roles, e.g. ops=admin,hd:"example.com"=viewer',
  ),
}

const RAFT = {
  /** Raft adds random jitter to this timeout. */
  electionTimeoutMs: number(
    500,
    'ms',
    'time without a heartbeat from the leader before managers start an election',
  ),
  raftHeartbeatMs: number(
    100,
    'ms',
    "interval between the leader's heartbeats to the other managers",
  ),
  snapshotEntries: number(10_000, 'n', 'number of log entries between snapshots'),
  /** Free space is measured on the file system that contains the data directory. */
  minFreeMib: number(64, 'n', 'free disk space, in MiB, below which a manager rejects writes'),
}

const ETCD = {
  /** If this option is unset, the managers store the cluster state in their Raft log. */
  etcdEndpoints: text(
    '',
    'list',
    'store the cluster state in etcd at these endpoints, e.g. https://10.0.0.5:2379,...',
  ),
  etcdPrefix: text('/skein', 'path', "prefix for the cluster's keys in etcd"),
  /** The file contains one base64-encoded key per line. */
  etcdDataKeyFile: text(
    '',
    'file',
    'file with the keys that encrypt the state in etcd; must be the same on all managers',
  ),
  /** If this option is unset, the system's trusted CAs are used. */
  etcdCaFile: text('', 'file', 'CA certificates used to verify etcd (PEM)'),
  etcdCertFile: text('', 'file', 'client certificate for etcd (PEM)'),
  etcdCertKeyFile: text('', 'file', 'private key for --etcd-cert-file (PEM)'),
  etcdUser: text('', 'name', 'etcd user name'),
  etcdPasswordFile: text('', 'file', "file that contains the etcd user's password"),
  /** etcd requires a lease of at least 2 seconds. */
  etcdLeaseSeconds: number(3, 's', 'seconds before managers replace an unresponsive leader'),
}

/**
 * The daemon's options, grouped by heading, in the order in which they appear in the help output.
 */
export const OPTION_GROUPS: Readonly<Record<string, Readonly<Record<string, DaemonOption>>>> = {
  Options: GENERAL,
  'Disk options': DISK,
  'Network options': NETWORK,
  'HTTPS API options': HTTPS_API,
  'Docker API options': DOCKER_API,
  'OpenID Connect options': OIDC,
  'Raft options': RAFT,
  'etcd options': ETCD,
}

export const OPTIONS = {
  ...GENERAL,
  ...DISK,
  ...NETWORK,
  ...HTTPS_API,
  ...DOCKER_API,
  ...OIDC,
  ...RAFT,
  ...ETCD,
}

/** The resolved value of every daemon option. */
export type DaemonConfig = {
  readonly [Key in keyof typeof OPTIONS]: (typeof OPTIONS)[Key]['initial']
}
