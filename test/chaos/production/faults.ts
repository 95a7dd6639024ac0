// Injects a fault, keeps it in place for its duration, and reverts it.
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Host } from '../../lab/lab.ts'
import { signal } from '../../lab/processes.ts'
import { until } from '../../support/cluster.ts'
import { perform, type StepContext } from './actions.ts'
import { leakMemory, slowDisks } from './cheap-hosts.ts'
import { replaceMembers } from './group-actions.ts'
import type { Container } from './oracle/episode.ts'
import type { Fault, FaultName } from './plan.ts'
import type { Site } from './site.ts'

/** How long an action runs before the fault that overlaps it begins. */
const HEAD_START_MS = 1_500
/** A crash this soon after a start fails the update, which a console step does not wait for. */
const MONITOR_MS = 6_000

interface FaultContext extends StepContext {
  readonly host: Host
  /** Another node: the leader, unless `host` is the leader. */
  readonly peer: Host
}
type Revert = () => Promise<unknown>

/** @returns false if an overlapping action failed even when the user repeated it afterwards */
export async function inject(fault: Fault, context: StepContext): Promise<boolean> {
  const { site, episode, oracle, app } = context
  if (fault.do === 'container-crash') await sleep(MONITOR_MS)
  const host = site.cluster.lab.host(oracle.containers.nodeOf(app.id))
  const leader = await site.cluster.leader()
  const others = site.nodes.filter(node => node !== host)
  const peer = others.find(node => node === leader) ?? others[0] ?? host
  const usual = site.manager
  site.manager = fault.do === 'quorum-lost' ? host : (others.find(node => node !== peer) ?? peer)

  const action = fault.meanwhile && perform(fault.meanwhile, context)
  const suffer = async (): Promise<void> => {
    if (action) await sleep(HEAD_START_MS)
    const period = { fromMs: Date.now(), revertedMs: Infinity, toMs: Infinity }
    episode.fault = { kind: fault.do, node: host.name, peer: peer.name, ...period }
    const revert = await INJECTORS[fault.do]({ ...context, host, peer })
    site.journal.push(`lab$ sleep ${fault.seconds}`)
    await sleep(fault.seconds * 1_000)
    await oracle.checkStatus(episode)
    if (fault.replacesMembers) await replaceMembers(context, host.name)
    episode.fault.revertedMs = Date.now()
    await revert()
    episode.fault.toMs = Date.now()
  }
  const [isDone] = await Promise.all([action, suffer()])
  await untilNodesReady(site)
  site.manager = usual
  return isDone === false && fault.meanwhile ? perform(fault.meanwhile, context) : true
}

const INJECTORS: Readonly<Record<FaultName, (context: FaultContext) => Promise<Revert>>> = {
  'network-pause': ({ site, host }) => partition(site, host),
  'link-cut': ({ site, host, peer }) => partition(site, host, peer),

  async 'overlay-blocked'({ site, host }) {
    const chain = 'chain input { type filter hook input priority -300; udp dport 51840 drop; }'
    await site.run(host, `nft 'table inet fault { ${chain}; }'`)
    return () => site.run(host, 'nft delete table inet fault')
  },

  'daemon-stopped': ({ site, host }) => stopDaemon(site, host, 'SIGTERM'),
  'daemon-killed': ({ site, host }) => stopDaemon(site, host, 'SIGKILL'),

  async 'engine-frozen'({ site, host }) {
    await site.run(host, 'kill -STOP $(</run/docker.pid)')
    return () => site.run(host, 'kill -CONT $(</run/docker.pid)')
  },

  async 'engine-dead'(context) {
    const { site, host, oracle } = context
    site.journal.push(`${host.name}$ kill -KILL $(</run/docker.pid)`)
    await host.stopEngine('SIGKILL')
    kill(context, oracle.containers.running(), 'SIGKILL')
    return () => record(site, `${host.name}$ systemctl start docker`, host.startEngine())
  },

  async 'container-crash'(context) {
    kill(context, context.oracle.containers.running(context.app.id), 'SIGKILL')
    return () => sleep(1_000)
  },

  async 'disk-nearly-full'({ site, host }) {
    const dir = join(host.dir, 'data')
    const size = `$(df -k --output=avail,size ${dir} | awk 'END { print int($1 - $2 * 0.04) }')K`
    await site.run(host, `fallocate -l ${size} ${dir}/filler`)
    return () => site.run(host, `rm ${dir}/filler`)
  },

  'slow-disks': ({ site }) => slowDisks(site),
  'memory-leak': ({ site, host }) => leakMemory(site, host),

  async reboot(context) {
    const { site, host, oracle } = context
    await stopDaemon(site, host, 'SIGTERM')
    kill(context, oracle.containers.running(), 'SIGTERM')
    await record(site, `${host.name}$ systemctl stop docker`, host.stopEngine())
    return powerOff(site, [host])
  },

  'power-cut': ({ site, host }) => powerOff(site, [host]),
  'quorum-lost': ({ site, host }) =>
    powerOff(
      site,
      site.nodes.filter(node => node !== host),
    ),
}

/** Records the command that is equivalent to an operation of the lab. */
function record<T>(site: Site, command: string, operation: Promise<T>): Promise<T> {
  site.journal.push(command)
  site.transcript.push(`${new Date().toISOString()} ${command}`)
  return operation
}

async function partition(site: Site, host: Host, peer?: Host): Promise<Revert> {
  const { lab } = site.cluster
  const command = site.labCommand(`partition ${host.name} ${peer?.name ?? ''}`.trim())
  await record(site, command, lab.partition(host.name, peer?.name))
  return () => record(site, site.labCommand('heal'), lab.heal())
}

async function stopDaemon(site: Site, host: Host, how: NodeJS.Signals): Promise<Revert> {
  const command = `${host.name}$ systemctl ${how === 'SIGKILL' ? 'kill -s KILL' : 'stop'} skein`
  await record(site, command, site.cluster.stopDaemon(host, how))
  return () => record(site, `${host.name}$ systemctl start skein`, site.cluster.startDaemon(host))
}

async function powerOff(site: Site, hosts: readonly Host[]): Promise<Revert> {
  const start = async (host: Host): Promise<void> => {
    await record(site, site.labCommand(`start ${host.name}`), host.start())
    await site.cluster.startDaemon(host)
  }
  await Promise.all(
    hosts.map(host => record(site, site.labCommand(`kill ${host.name}`), host.kill())),
  )
  return () => Promise.all(hosts.map(start))
}

/** Signals the containers that run on the affected host. */
function kill(
  { site, host, episode }: FaultContext,
  containers: readonly Container[],
  how: NodeJS.Signals,
): void {
  for (const container of containers.filter(({ node }) => node === host.name)) {
    site.journal.push(`${host.name}$ kill -${how} ${container.process.pid}  # ${container.name}`)
    episode.killed.add(container)
    signal(container.process, how)
  }
}

async function untilNodesReady(site: Site): Promise<void> {
  const areReady = async (): Promise<boolean | undefined> => {
    await sleep(1_000)
    return (await site.query('node ls'))?.every(node => node['Status'] === 'Ready')
  }
  await until(
    areReady,
    30_000,
    async () => `the nodes did not recover: ${JSON.stringify(await site.query('node ls'))}`,
  )
}
