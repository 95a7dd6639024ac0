import * as grpc from '@grpc/grpc-js'
import { unary } from '../../proto/call.ts'
import { clientFor, type GrpcClient } from '../../proto/grpc.ts'
import { type ServiceSpec, type ServiceSpecInit, v1 } from '../../proto/index.ts'
import { isReady } from '../../services/node/node.ts'
import type { Host, Lab } from '../lab/lab.ts'
import { Cluster } from '../support/cluster.ts'
import { emptyWebProject, writeProject } from './project.ts'
import { COMMAND, IMAGE, type System, VERSION_LABEL } from './system.ts'

export type Control = GrpcClient<InstanceType<typeof v1.Control>, typeof v1>

/**
 * Runs Skein's daemons on the test lab's Docker engines and sends requests to the daemons over
 * their sockets.
 * @param launcher the deploy/skein of another build, for the daemons
 */
export function skein(
  launcher?: string,
): System & { cluster(): Cluster; control(host: Host): Control } {
  let cluster: Cluster | undefined
  const clients = new Map<string, Control>()
  const up = (): Cluster => {
    if (!cluster) throw new Error('the cluster is not up')
    return cluster
  }
  const control = (host: Host): Control => {
    // Access the host's /run directory through the daemon's /proc entry.
    const socket = `unix:/proc/${up().daemonPid(host)}/root/run/skein/control.sock`
    const client =
      clients.get(socket) ?? clientFor(v1.Control, v1, socket, grpc.credentials.createInsecure())
    clients.set(socket, client)
    return client
  }
  const first = (): Control => control(up().firstHost())
  const change = async (
    id: string,
    edit: (spec: ServiceSpec) => ServiceSpecInit,
  ): Promise<void> => {
    const { service } = await unary(first(), first().getService, { id })
    if (!service?.spec) throw new Error(`service ${id} has no spec`)
    const specVersion = service.meta?.specVersion ?? 0
    await unary(first(), first().updateService, { id, specVersion, spec: edit(service.spec) })
  }

  return {
    name: 'Skein',
    cluster: up,
    control,

    async up(lab: Lab) {
      cluster = await Cluster.up(lab, { ...(launcher && { launcher }) })
      // Connect in advance so that the comparison is fair: the Docker client has already been used.
      await unary(first(), first().listNodes, {})
    },

    async create(service, replicas, { network, constraints = [] } = {}) {
      const networks = network === undefined ? [] : [{ target: network }]
      const container = { image: IMAGE, command: COMMAND, stopGraceMs: 0 }
      const spec = {
        annotations: { name: service },
        task: { container, networks, placement: { constraints } },
        replicated: { replicas },
      }
      await unary(first(), first().createService, { spec })
    },

    async deploy(stack, settings = {}) {
      const file = writeProject(up().firstHost(), stack, emptyWebProject(settings))
      await up().run(up().firstHost(), 'deploy', file)
      return `${stack}_web`
    },

    scale: (service, replicas) =>
      change(service, spec =>
        spec.mode === 'replicated' ? { ...spec, replicated: { replicas } } : spec,
      ),

    update: (service, version) =>
      change(service, spec => {
        const labels = { ...spec.task?.container?.labels, [VERSION_LABEL]: version }
        return { ...spec, task: { ...spec.task, container: { ...spec.task?.container, labels } } }
      }),

    async remove(service) {
      await unary(first(), first().removeService, { id: service })
    },

    label: service => `io.skein.service.name=${service}`,

    async leader() {
      const { nodes } = await unary(first(), first().listNodes, {})
      const name = nodes.find(node => node.manager?.leader)?.description?.hostname
      return up().lab.host(name ?? 'none')
    },

    async isReady({ name }) {
      const { nodes } = await unary(first(), first().listNodes, {})
      return isReady(nodes.find(node => node.description?.hostname === name))
    },

    killManager: host => up().stopDaemon(host, 'SIGKILL'),

    async write(via, name) {
      const client = control(via)
      const spec = { annotations: { name }, data: new Uint8Array([120]) }
      await unary(client, client.createConfig, { spec }, { timeoutMs: 15_000 })
    },
  }
}
