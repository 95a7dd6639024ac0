// Measures how long service tasks take to start on an overlay network in both systems. For
// comparison, the same number of containers is started directly on each engine: on the default
// bridge, and on a user-defined bridge network, where the engine also sets up a DNS server and its
// rules, as it does on an overlay. The Swarm service has no virtual IP, which saves Swarm some work
// (paths.ts explains why).
import type { Lab } from '../../lab/lab.ts'
import { engineCall } from '../../support/engine-api.ts'
import { countRunning, secondsUntil } from '../engine.ts'
import { COMMAND, IMAGE, type System } from '../system.ts'

const CONTAINERS = 6
const LIMIT_S = 60
const NAME = 'starting'

/** @returns seconds until all tasks are running */
export async function startTasks(lab: Lab, system: System, network: string): Promise<number> {
  const took = await untilRunning(lab, system.label(NAME), () =>
    system.create(NAME, CONTAINERS, { network }),
  )
  await system.remove(NAME)
  await untilGone(lab, system.label(NAME))
  return took
}

/**
 * Measures the start time of containers created directly on the engines.
 * @param network `bridge` for the default bridge
 */
export async function startBare(lab: Lab, network: string): Promise<number> {
  const { hosts } = lab
  const ids: string[] = []
  const each = Array.from({ length: CONTAINERS }, (_, n) => hosts[n % hosts.length] ?? lab.client)
  const took = await untilRunning(lab, `bench=${NAME}`, async () => {
    await Promise.all(
      each.map(async (host, n) => {
        const HostConfig = { NetworkMode: network }
        const spec = { Image: IMAGE, Cmd: COMMAND, Labels: { bench: NAME }, HostConfig }
        const { Id } = (await engineCall(host, 'POST', '/containers/create', spec)) as {
          Id: string
        }
        ids[n] = Id
        await engineCall(host, 'POST', `/containers/${Id}/start`)
      }),
    )
  })
  await Promise.all(
    each.map((host, n) => engineCall(host, 'DELETE', `/containers/${ids[n]}?force=true`)),
  )
  return took
}

async function untilRunning(lab: Lab, label: string, begin: () => Promise<void>): Promise<number> {
  const startMs = performance.now()
  await begin()
  await secondsUntil(
    `${CONTAINERS} of ${label}`,
    LIMIT_S,
    async () => (await countRunning(lab.hosts, label)) === CONTAINERS,
  )
  return (performance.now() - startMs) / 1_000
}

async function untilGone(lab: Lab, label: string): Promise<void> {
  const isGone = async (): Promise<boolean> => (await countRunning(lab.hosts, label)) === 0
  await secondsUntil(`the end of ${label}`, LIMIT_S, isGone)
}
