// Edits of a stack's networks, during which old and new containers must reach each other.
import type { StepContext } from './actions.ts'
import { callPeers, checkCalls } from './oracle/peers.ts'

/** Renames all networks of a stack. The second deploy removes the old ones from its services. */
export async function renameNetworks({ team, episode, oracle }: StepContext): Promise<boolean> {
  const networkSuffix = String(team.nextVersion())
  const apps = team.live.map(app => ({ ...app, networkSuffix }))
  const deploy = (flags = ''): Promise<boolean> => team.deploy(episode, apps, 'laptop', flags)
  const done = new AbortController()
  const calls = callPeers(apps, oracle.containers, done.signal)
  try {
    // The old networks stay for as long as a service may fall back.
    return (await deploy('--wait-watch --timeout 300s')) && (await deploy())
  } finally {
    done.abort()
    for (const violation of checkCalls(await calls, oracle.containers.all)) oracle.report(violation)
  }
}
