import type { Daemon } from '../bed/testbed.ts'
import { type Inventory, hostObjects } from './host-objects.ts'
import { type Metrics, scrape } from './metrics.ts'
import { type Probed, childProcesses, fileDescriptors, probe } from './process-objects.ts'

/** The state of one daemon and its host at one moment. */
export interface Sample extends Metrics, Probed {
  readonly host: string
  readonly fds: readonly string[]
  readonly children: readonly string[]
  readonly objects: Inventory
}

export async function takeSample(daemon: Daemon): Promise<Sample> {
  // These two come first, because the other readings open connections to the daemon.
  const fds = fileDescriptors(daemon.pid)
  const children = childProcesses(daemon.pid)
  const probed = await probe(daemon, { withTimers: true })
  const metrics = await scrape(daemon)
  return {
    host: daemon.host.name,
    fds,
    children,
    ...probed,
    ...metrics,
    objects: await hostObjects(daemon),
  }
}
