// Objects that the soak test creates before it takes the baseline, and keeps until the checks have
// finished.
import { CredentialKind, TaskState } from '../../proto/index.ts'
import { builderNode } from '../../services/docker/images/builder.ts'
import { until } from '../support/cluster.ts'
import type { Testbed } from './bed/testbed.ts'
import { type ClientAccess, type Clients, clientsOf, localRpc } from './clients/clients.ts'
import { SERVE, SITES, baseRoutes, untilStatus } from './sites.ts'

export const IMAGE = 'skein/tools:1'
/**
 * The name shared by the global service, its network, volume, secret, config and stack, and the
 * user.
 */
export const BASE = 'base'
export const BACKUP_SECRET = 'cluster-backups'
export const PASSWORD = 'a password for the soak'
/** Each container of the base service prints this line once. */
export const GREETING = 'base is up'
/**
 * A script that sleeps until it receives SIGTERM. The trap is needed because a shell running as PID
 * 1 ignores the signal by default.
 */
export const SLEEP = 'trap "exit 0" TERM; sleep 100000000 & wait'

/** The base service's task on one node. */
export interface BaseTask {
  readonly id: string
  readonly nodeId: string
  readonly containerId: string
}

export interface Fixtures extends ClientAccess {
  readonly tasks: readonly BaseTask[]
  /** The node that builds images. */
  readonly builderId: string
  /** One of the console's static files, such as `assets/index-….js`. */
  readonly asset: string
}

/** The shared context for all drills and scenarios. */
export interface World {
  readonly bed: Testbed
  readonly fixtures: Fixtures
  /** The clients for each daemon, in the same order as the testbed's daemons. */
  readonly clients: readonly [Clients, Clients, Clients]
}

export async function createWorld(bed: Testbed): Promise<World> {
  const rpc = localRpc(bed.daemons[0])
  const { control, access } = rpc
  const annotations = { name: BASE }
  const data = Buffer.from('RESTIC_PASSWORD=soak\n')
  try {
    // An engine adds routes and rules for its default bridge when the bridge is first used, and
    // never removes them.
    for (const { host } of bed.daemons)
      await host.docker('run', '--detach', '--name', 'on-bridge', IMAGE, 'sh', '-c', SLEEP)
    await access.createUser({ spec: { annotations, roles: ['admin'] }, password: PASSWORD })
    const { secret: token } = await access.createCredential({
      spec: { annotations: { name: 'soak' }, kind: CredentialKind.TOKEN, roles: ['admin'] },
    })
    await control.createNetwork({ spec: { annotations, driver: 'overlay', attachable: true } })
    await control.createSecret({ spec: { annotations, data } })
    await control.createSecret({
      spec: { annotations: { name: BACKUP_SECRET }, data: Buffer.from('RESTIC_PASSWORD=state\n') },
    })
    await control.createConfig({ spec: { annotations, data } })
    await control.createVolume({ spec: { annotations } })
    await control.deployStack({ name: BASE, services: [idleService(`${BASE}_idle`)] })
    const container = {
      image: IMAGE,
      command: ['sh', '-c', `${SERVE}; echo ${GREETING}; ${SLEEP}`],
    }
    await control.createService({
      spec: {
        annotations,
        global: {},
        routes: baseRoutes(BASE),
        task: { container, networks: [{ target: BASE }] },
      },
    })
    const tasks = await until(
      async () => {
        const running = (await control.listTasks({})).tasks.filter(
          task => task.status?.state === TaskState.RUNNING,
        )
        return running.length === bed.daemons.length && running
      },
      60_000,
      () => 'the base service did not start on every node',
    )
    const siteRootPem = await until(
      async () => (await control.getCluster({})).cluster?.siteAuthority?.certificatePem,
      30_000,
      () => 'the cluster has no site authority',
    )
    const clients = connectAll(bed, { token, siteRootPem })
    for (const { proxyHttps } of clients)
      for (const host of Object.values(SITES))
        await untilStatus(proxyHttps, host, host === SITES.staff ? 401 : 200)
    return {
      bed,
      clients,
      fixtures: {
        token,
        siteRootPem,
        builderId: builderNode((await control.listNodes({})).nodes)?.id ?? '',
        asset: await findAsset(clients),
        tasks: tasks.map(({ id, nodeId, status }) => ({
          id,
          nodeId,
          containerId: status?.container?.containerId ?? '',
        })),
      },
    }
  } finally {
    rpc.disconnect()
  }
}

export function connectAll({ daemons, rootPem }: Testbed, access: ClientAccess): World['clients'] {
  const [first, second, third] = daemons
  return [
    clientsOf(first, rootPem, access),
    clientsOf(second, rootPem, access),
    clientsOf(third, rootPem, access),
  ]
}

/**
 * Returns a service spec with no replicas. It exercises the managers' control loops without using
 * an engine.
 */
export function idleService(name: string, env: readonly string[] = []) {
  return {
    annotations: { name },
    replicated: { replicas: 0 },
    task: { container: { image: IMAGE, env: [...env] } },
  }
}

/**
 * Finds one of the console's static files. Also waits for the HTTPS listeners, which open shortly
 * after a node becomes a manager.
 */
async function findAsset(clients: readonly Clients[]): Promise<string> {
  const [page] = await until(
    () => Promise.all(clients.map(({ https }) => https.send({ method: 'GET', path: '/' }, 200))),
    30_000,
    () => 'the console is not served',
  )
  return /assets\/icon[^"]+/.exec(page?.text ?? '')?.[0] ?? ''
}
