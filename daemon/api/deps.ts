import type { Registry } from 'prom-client'
import type { LoopContext } from '../../runtime/loop.ts'
import type { DaemonConfig } from '../options.ts'
import type { Audit } from './audit/audit.ts'

/** Dependencies that the daemon passes to each client-facing listener. */
export interface ListenerDeps extends LoopContext {
  readonly config: DaemonConfig
  readonly registry: Registry
  readonly audit: Audit
  /**
   * File descriptors of the Docker API sockets that systemd opened, by path. These sockets stay
   * open across daemon restarts. Default: none.
   */
  readonly inherited?: ReadonlyMap<string, number>
}
