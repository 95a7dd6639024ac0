/** A file that HAProxy loads at startup and that can also be changed through its socket. */
export interface HaproxyMap {
  /** `map` files have a value for each key. `acl` files have only keys, whose values are ''. */
  readonly kind: 'map' | 'acl'
  /**
   * The order of the entries does not affect lookups. Entries must be added and changed in this
   * order, and deleted in the reverse order, so that no request briefly matches the wrong route.
   */
  readonly entries: ReadonlyMap<string, string>
}

export interface HaproxyServer {
  readonly taskId: string
  readonly address: string
  readonly port: number
  /** Keywords after the address, valid both in the configuration and in `add server`. */
  readonly options: string
  /** A server that is not ready gets no new requests, but finishes those in flight. */
  readonly isReady: boolean
}

export interface HaproxyBackend {
  /** The route whose requests this backend counts, or '' for a spare backend. */
  readonly routeId: string
  /** The workload that owns the route. A route moves to another backend when its owner changes. */
  readonly ownerId?: string | undefined
  /** The other containers that share the route. */
  readonly peerIds?: readonly string[]
  /** By server name. A name is never reused for another address, port or set of options. */
  readonly servers: ReadonlyMap<string, HaproxyServer>
}

/** The complete desired state of HAProxy. Unchanged parts keep their identity between plans. */
export interface HaproxyPlan {
  /**
   * The configuration without the servers. Any change requires a reload, so it contains nothing
   * that is specific to a route.
   */
  readonly config: string
  /** Other files that are read only at startup, such as Lua scripts, by file name. */
  readonly staticFiles: ReadonlyMap<string, string>
  /** By file name. The set of names changes only together with `config`. */
  readonly maps: ReadonlyMap<string, HaproxyMap>
  /**
   * The backends of routes, and the spare ones in the order in which they will be used. The set of
   * names changes only together with `config`, which also has internal backends with fixed servers,
   * and a twin of each of these (see plan/pairs.ts).
   */
  readonly backends: ReadonlyMap<string, HaproxyBackend>
  /** By file name, relative to the proxy's directory. A host name keeps its file name. */
  readonly certificates: ReadonlyMap<
    string,
    { readonly name: string; readonly pem: string; readonly fingerprint: string }
  >
}

/** Where and how HAProxy runs on this host. */
export interface HaproxyHost {
  /** Absolute path of the directory with HAProxy's files and sockets. */
  readonly dir: string
  /** Such as [2, 6]. */
  readonly version: readonly [number, number]
  /** The user and group that HAProxy switches to after binding its ports, if it starts as root. */
  readonly user?: { readonly uid: number; readonly gid: number } | undefined
  /** The IPv4 address to listen on. Defaults to all addresses, including IPv6 if `hasIpv6`. */
  readonly bindAddress?: string | undefined
  readonly hasIpv6: boolean
}

/** Names of files in HaproxyHost.dir. */
export const CONFIG_FILE = 'haproxy.cfg'
export const CERTIFICATE_LIST_FILE = 'certificates.list'
export const RUNTIME_SOCKET = 'runtime.sock'
export const MASTER_SOCKET = 'master.sock'
export const PASSWORD_SOCKET = 'passwords.sock'

export type HaproxyInstallation =
  | {
      readonly kind: 'unusable'
      readonly version: string
      readonly problem: string
      readonly next: string
    }
  | {
      readonly kind: 'usable'
      readonly version: string
      /** Changes when the binary is replaced, which calls for a reload. */
      readonly binaryStamp: string
      readonly host: HaproxyHost
    }

/**
 * Starts and stops HAProxy in master-worker mode, with its master socket at MASTER_SOCKET. Reloads
 * go through that socket. HAProxy is never a child of the daemon.
 */
export interface HaproxyProcess {
  /** Finds HAProxy and creates its directory. Cheap enough to call every few seconds. */
  inspect(): Promise<HaproxyInstallation>
  /** Runs `haproxy -c`. @throws StatusError with HAProxy's message if the file is invalid */
  check(configPath: string): Promise<void>
  /** Starts HAProxy with CONFIG_FILE unless it is running. @throws StatusError with the cause */
  start(): Promise<void>
  /**
   * Keeps the password checker running once there are hashes. Does not wait for it to start.
   * @returns why some passwords cannot be checked, if that is so
   */
  keepPasswordChecker(
    hashes: readonly string[],
  ): Promise<{ readonly problem: string; readonly next: string } | undefined>
  /** Stops HAProxy if it is running, and removes its files. */
  stop(): Promise<void>
}
