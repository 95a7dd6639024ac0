import type { Registry } from 'prom-client'
import type { Identity } from '../../agent/identity/identity.ts'
import type { DnsStandby } from '../../agent/network/dns/server.ts'
import type { Commands } from '../../agent/tools/commands.ts'
import type { Fs } from '../../runtime/fs.ts'
import type { LoopContext } from '../../runtime/loop.ts'
import type { EntryChecks } from '../doctor/finding.ts'
import type { DaemonConfig } from '../options.ts'
import type { HelperProgram } from '../process/helper.ts'
import type { HostPrograms } from '../process/host-programs.ts'
import type { StoredAddresses } from '../host/stored-addresses.ts'

export interface NodeDeps extends LoopContext {
  readonly config: DaemonConfig
  readonly fs: Fs
  /** The runner for networking commands on the host. */
  readonly commands: Commands
  /** Absent if the node does not have a process of its own. */
  readonly dnsStandby?: DnsStandby
  readonly relayProgram?: HelperProgram
  /** Set if the daemon runs in a container. */
  readonly hostPrograms?: HostPrograms | undefined
  /** Runs the checks of `skein doctor` before the node enters a cluster. */
  readonly checks: EntryChecks
  /**
   * Metrics that outlive a cluster membership: process metrics and the gRPC metrics of all
   * listeners.
   */
  readonly processRegistry: Registry
  /** Exits the process. Called when the Raft log is corrupt or cannot be written. */
  readonly onFatal: (error: Error) => void
}

export interface MembershipOptions extends NodeDeps {
  readonly identity: Identity
  readonly place: StoredAddresses
  readonly identityDir: string
  /**
   * The key-encrypting key that decrypts a locked manager's keys, or undefined if the manager is
   * not locked.
   */
  readonly kek: Uint8Array | undefined
  /** Serializes changes to the node's state, including changes that the user requests. */
  readonly exclusive: (work: () => Promise<void>) => Promise<void>
}
