import type { Commands } from '../../agent/tools/commands.ts'

const QUERY_MS = 3_000

/**
 * Whether the host is powering off or rebooting. The daemon receives the same signal as when it is
 * stopped alone, so only systemd can tell. Without a response, the host is assumed to stay up.
 */
export async function isHostShuttingDown(commands: Commands): Promise<boolean> {
  try {
    const { stdout } = await commands.run(['systemctl', 'is-system-running'], undefined, QUERY_MS)
    return stdout.trim() === 'stopping'
  } catch {
    return false
  }
}
