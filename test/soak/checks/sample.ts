import type { Daemon } from '../bed/testbed.ts'
import { type Inventory, hostObjects } from './host-objects.ts'
import { type Metrics, scrape } from './metrics.ts'
import { type ProbeResult, childProcesses, describeDescriptors, probe } from './process-objects.ts'
import { proxyObjects } from './proxy-objects.ts'

/** A snapshot of the state of one daemon and its host. */
export interface Sample extends Metrics, Omit<ProbeResult, 'descriptors'> {
  readonly host: string
  readonly fds: readonly string[]
  readonly children: readonly string[]
  readonly objects: Inventory
}

export async function takeSample(daemon: Daemon): Promise<Sample> {
  const children = childProcesses(daemon.pid)
  const { descriptors, ...probed } = await probe(daemon)
  const fds = describeDescriptors(daemon.pid, descriptors)
  const metrics = await scrape(daemon)
  return {
    host: daemon.host.name,
    fds,
    children,
    ...probed,
    ...metrics,
    objects: { ...(await hostObjects(daemon)), ...(await proxyObjects(daemon, metrics)) },
  }
}
