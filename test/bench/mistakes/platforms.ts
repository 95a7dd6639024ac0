// Deploys Compose files to Skein or to Swarm, and sends requests to their services.
import { type ReceivedAlert, startReceiver } from '../../lab/alerts/receiver.ts'
import type { Lab } from '../../lab/lab.ts'
import type { RunResult } from '../../lab/run.ts'
import { Cluster } from '../../support/cluster.ts'
import { dockerSwarm } from '../docker-swarm.ts'
import { container, into } from '../network/paths.ts'
import { writeProject } from '../project.ts'
import { COMMAND, IMAGE } from '../system.ts'
import type { AppRelease } from './cases.ts'
import { type PageVisit, startVisitor } from './client.ts'

export interface DeployPlatform {
  deploy(release: AppRelease, timeoutSeconds: number): Promise<RunResult>
  /** @param turn counts the requests to this stack */
  visit(release: AppRelease, turn: number): Promise<PageVisit>
  alerts(): readonly ReceivedAlert[]
  /** Lists the stack's tasks, to explain a result. */
  tasks(stack: string): Promise<string>
  remove(stack: string): Promise<unknown>
  stop(): Promise<void>
}

/** Requests go to the service's route, through each node in turn. As for Swarm, without TLS. */
export async function skeinPlatform(lab: Lab): Promise<DeployPlatform> {
  const cluster = await Cluster.up(lab, { managers: 1 })
  const manager = cluster.firstHost()
  const receiver = await startReceiver(lab.client)
  const create = 'alert channel create ops --type webhook --allow-http --url-stdin'.split(' ')
  const created = await manager.exec(cluster.command(...create), { input: `${receiver.url}/ops` })
  if (created.code !== 0) throw new Error(`cannot create an alert channel: ${created.stderr}`)
  const visitor = startVisitor(argv => lab.client.command(argv))
  return {
    deploy({ stack, routePort, web, volumes }, timeoutSeconds) {
      const services = {
        web: { ...web, 'x-skein': { routes: [`${stack}.test:${routePort},tls=off`] } },
      }
      const file = writeProject(lab.client, stack, { services, volumes })
      return cluster.skein(manager, 'deploy', '--timeout', `${timeoutSeconds}s`, file)
    },
    visit({ stack }, turn) {
      const { address } = lab.hosts[turn % lab.hosts.length] ?? manager
      return visitor.get({ name: `${stack}.test`, port: 80, node: address })
    },
    alerts: () => receiver.alerts('/ops'),
    tasks: stack => cluster.run(manager, 'stack', 'ps', '--no-trunc', stack),
    remove: stack => cluster.run(manager, 'stack', 'rm', stack),
    async stop() {
      visitor.stop()
      await receiver.stop()
    },
  }
}

/**
 * Swarm has no routes, and its published ports require IPVS, which some kernels do not have. The
 * client therefore acts as a proxy on a shared network, and looks up the tasks for every request.
 */
export async function swarmPlatform(lab: Lab, repository: string): Promise<DeployPlatform> {
  // The lab's engines never pull for Swarm's tasks.
  for (const host of lab.hosts) await host.docker('pull', '--all-tags', repository)
  await dockerSwarm().up(lab)
  const manager = lab.host('h1')
  const network = '-d overlay --attachable --internal --subnet 10.201.0.0/20 proxy'
  await manager.docker('network', 'create', ...network.split(' '))
  await manager.docker('run', '-d', '--label', 'proxy', '--network', 'proxy', IMAGE, ...COMMAND)
  const proxy = await container(manager, 'proxy', 'proxy')
  const visitor = startVisitor(argv => [...into(proxy), ...argv])
  return {
    deploy({ stack, web, volumes }, timeoutSeconds) {
      const services = { web: { ...web, deploy: { ...web.deploy, endpoint_mode: 'dnsrr' } } }
      const networks = { default: { name: 'proxy', external: true } }
      const file = writeProject(lab.client, stack, { version: '3.8', services, volumes, networks })
      const argv = ['docker', 'stack', 'deploy', '-c', file, stack]
      return manager.exec(argv, { timeoutMs: timeoutSeconds * 1_000 })
    },
    visit: ({ stack, routePort }) => visitor.get({ name: `${stack}_web`, port: routePort }),
    alerts: () => [],
    tasks: stack => manager.docker('stack', 'ps', '--no-trunc', stack),
    // Removing a service can crash the leader of Docker 28.5, so only its tasks are stopped.
    remove(stack) {
      const flags = '-d --constraint-add node.id==none --update-parallelism 0'.split(' ')
      return manager.docker('service', 'update', ...flags, `${stack}_web`)
    },
    stop: async () => visitor.stop(),
  }
}
