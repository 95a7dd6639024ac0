import { splitAddress } from '../../runtime/address.ts'
import { systemClock } from '../../runtime/clock.ts'
import { swarmSubnets } from '../engine/swarm-subnets.ts'
import type { DaemonConfig } from '../options.ts'
import { checkHost } from './checks.ts'
import type { EntryChecks } from './finding.ts'
import { checkPath } from './managers.ts'
import { runProgram as run } from './run-program.ts'
import { missingWireguardTools } from './wireguard.ts'

/** Returns the doctor's checks, for the running daemon. */
export function entryChecks(config: DaemonConfig): EntryChecks {
  const isRoot = process.getuid?.() === 0
  return {
    host: () => checkHost({ config, run, isRoot, isDaemonRunning: true, managers: [] }),
    path: manager => checkPath(splitAddress(manager).host, run),
    missingWireguardTools: () => missingWireguardTools(run),
    swarmSubnets: () => swarmSubnets(config.engineSocket, systemClock),
  }
}
