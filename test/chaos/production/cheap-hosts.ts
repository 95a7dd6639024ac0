// The faults of cheap hosts: slow disks, and a service that exhausts a node's memory.
import { setTimeout as sleep } from 'node:timers/promises'
import type { Host } from '../../lab/lab.ts'
import { leakCommand } from '../../lab/memory.ts'
import { until } from '../../support/cluster.ts'
import { LEAK } from './plan.ts'
import type { Site } from './site.ts'

const FLUSH_MS = 2_000
/** The memory that a node has left when the leak begins. */
const FREE_MIB = 256
/** More than a node of this scenario ever uses. */
const AMPLE_MIB = 4_096

type Revert = () => Promise<unknown>

/** Slows down all nodes, because a quorum of fast disks would hide a single slow one. */
export async function slowDisks(site: Site): Promise<Revert> {
  const delayBy = async (ms: number): Promise<void> => {
    for (const host of site.nodes) {
      site.journal.push(site.labCommand(`slow-disk ${host.name} ${ms}`))
      await host.slowDisk(ms)
    }
  }
  await delayBy(FLUSH_MS)
  return () => delayBy(0)
}

/** Resolves when the node has run out of memory for the first time. */
export async function leakMemory(site: Site, host: Host): Promise<Revert> {
  const limitTo = (mib: number): void => {
    site.journal.push(site.labCommand(`memory ${host.name} ${mib}`))
    host.limitMemory(mib)
  }
  // Usage is measured only on a host that has a limit.
  limitTo(AMPLE_MIB)
  limitTo(Math.ceil(host.memory().residentBytes / 2 ** 20) + FREE_MIB)
  const command = leakCommand({ maxMiB: 2 * FREE_MIB }).map(word => `'${word}'`)
  await site.run(
    site.manager,
    `skein service create --detach --name ${LEAK} --init --constraint node.hostname==${host.name} ${site.registry}/base:1 ${command.join(' ')}`,
  )
  const tasks = async (): Promise<string> => {
    await sleep(1_000)
    return JSON.stringify(await site.query(`service ps --no-trunc ${LEAK}`))
  }
  await until(
    async () => /memory/.test(await tasks()),
    20_000,
    async () => `no task of ${LEAK} is reported as out of memory: ${await tasks()}`,
  )
  return async () => {
    await site.run(site.manager, `skein service rm ${LEAK}`)
    limitTo(AMPLE_MIB)
  }
}
