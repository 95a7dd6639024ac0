// Counts how often a service's container is restarted when its node briefly loses the network.
import { setTimeout as sleep } from 'node:timers/promises'
import type { Lab } from '../lab/lab.ts'
import { runningIds, secondsUntil } from './engine.ts'
import type { System } from './system.ts'

const PAUSE_SECONDS = [2, 3, 4, 5, 8, 12, 20, 30, 45, 60]
/** Time for the managers to act on the node's return. */
const RECOVERY_MS = 15_000

/** The service is constrained to its node, so it cannot be replaced during a pause. */
export async function restartsByPauses(system: System, lab: Lab): Promise<number> {
  const leader = await system.leader()
  const host = lab.hosts.findLast(each => each !== leader)
  if (!host) throw new Error('the lab has too few hosts')
  await system.create('bound', 1, { constraints: [`node.hostname==${host.name}`] })
  const seen = new Set<string>()
  const observe = (): Promise<number> =>
    secondsUntil('the bound task', 120, async () => {
      const ids = await runningIds(host, system.label('bound'))
      for (const id of ids) seen.add(id)
      return ids.length === 1
    })
  await observe()
  for (const seconds of PAUSE_SECONDS) {
    await lab.partition(host.name)
    await sleep(seconds * 1_000)
    await lab.heal()
    await secondsUntil('the node to return', 180, () => system.isReady(host))
    await sleep(RECOVERY_MS)
    await observe()
  }
  await system.remove('bound')
  return seen.size - 1
}
