// What a helper process that outlives the daemon is told, and when it exits.
import { existsSync } from 'node:fs'
import { sleep, systemClock as clock } from '../../runtime/clock.ts'
import { decodeUtf8 } from '../../runtime/decode.ts'
import { systemFs } from '../../runtime/fs.ts'

/** Each is the name of a helper's process, its program and its pid file. */
export const STANDBY_NAME = 'dns-standby'
export const RELAY_NAME = 'port-relay'

const CHECK_MS = 200
/** No script runs when an npm package is removed. An upgrade takes less time. */
const UNINSTALLED_MS = 600_000

/** Passed as JSON in the environment variable ORDER. */
export interface HelperOrder {
  readonly stateDir: string
  /** The helper exits unless this file has its pid. Removing the package deletes the file. */
  readonly pidFile: string
  /** Where the helper's program was installed. */
  readonly program: string
}

export interface StandbyOrder extends HelperOrder {
  readonly nodeId: string
  readonly proxyDir: string
}

export async function isHelperWanted({ pidFile, stateDir }: HelperOrder): Promise<boolean> {
  try {
    if (!existsSync(stateDir)) return false
    return Number(decodeUtf8(await systemFs.read(pidFile))) === process.pid
  } catch {
    // A failing disk or a lack of file descriptors is no reason to stop serving.
    return true
  }
}

/** Resolves once the helper is no longer wanted, or `isOver` returns true. */
export async function untilDismissed(
  order: HelperOrder,
  isOver: () => boolean = () => false,
): Promise<void> {
  let installedMs = clock.monotonic()
  while ((await isHelperWanted(order)) && !isOver()) {
    if (existsSync(order.program)) installedMs = clock.monotonic()
    if (clock.monotonic() - installedMs >= UNINSTALLED_MS) return
    await sleep(clock, CHECK_MS)
  }
}
