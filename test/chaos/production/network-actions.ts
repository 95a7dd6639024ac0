// Edits of a stack's networks, during which old and new containers must reach each other.
import type { StepContext } from './actions.ts'
import { callPeers, checkCalls } from './oracle/peers.ts'
import { type App, networksOf } from './plan.ts'

/** Renames all networks of a stack without a gap, in the two deploys that the plan advises. */
export function renameNetworks({ team, episode, oracle }: StepContext): Promise<boolean> {
  const networkSuffix = String(team.nextVersion())
  const apps = team.live.map(app => ({ ...app, networkSuffix }))
  const overlapping = team.live.map(app => ({
    ...app,
    networkSuffix,
    formerNetworks: networksOf(app),
  }))
  // A service that may still fall back needs its peers on the old networks.
  return whileCalling(
    oracle,
    apps,
    async () =>
      (await team.deploy(episode, overlapping, 'laptop', '--wait-watch --timeout 300s')) &&
      (await team.deploy(episode, apps, 'laptop')),
  )
}

/** Changes a setting of all networks of a stack that requires new networks, in one deploy. */
export function changeNetworks({ team, episode, oracle }: StepContext): Promise<boolean> {
  const networkMtu = team.live[0]?.networkMtu === 1400 ? 1380 : 1400
  const apps = team.live.map(app => ({ ...app, networkMtu }))
  return whileCalling(oracle, apps, () => team.deploy(episode, apps, 'laptop', '--timeout 300s'))
}

async function whileCalling(
  oracle: StepContext['oracle'],
  apps: readonly App[],
  change: () => Promise<boolean>,
): Promise<boolean> {
  const done = new AbortController()
  const calls = callPeers(apps, oracle.containers, done.signal)
  try {
    return await change()
  } finally {
    done.abort()
    for (const violation of checkCalls(await calls, oracle.containers.all)) oracle.report(violation)
  }
}
