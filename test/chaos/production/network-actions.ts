// Edits of a stack's networks, during which old and new containers must reach each other.
import type { StepContext } from './actions.ts'
import { callPeers, checkCalls } from './oracle/peers.ts'
import { networksOf } from './plan.ts'

/** Renames all networks of a stack without a gap, in the two deploys that the plan advises. */
export async function renameNetworks({ team, episode, oracle }: StepContext): Promise<boolean> {
  const networkSuffix = String(team.nextVersion())
  const apps = team.live.map(app => ({ ...app, networkSuffix }))
  const overlapping = team.live.map(app => ({
    ...app,
    networkSuffix,
    formerNetworks: networksOf(app),
  }))
  const done = new AbortController()
  const calls = callPeers(apps, oracle.containers, done.signal)
  try {
    // A service that may still fall back needs its peers on the old networks.
    return (
      (await team.deploy(episode, overlapping, 'laptop', '--wait-watch --timeout 300s')) &&
      (await team.deploy(episode, apps, 'laptop'))
    )
  } finally {
    done.abort()
    for (const violation of checkCalls(await calls, oracle.containers.all)) oracle.report(violation)
  }
}
