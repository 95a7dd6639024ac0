import type { Host, Lab } from '../lab/lab.ts'
import { engineCall } from '../support/engine-api.ts'
import { emptyWebProject, writeProject } from './project.ts'
import { COMMAND, IMAGE, type System, VERSION_LABEL } from './system.ts'

/** Swarm's port. The default, 2377, may be in use by Skein's managers. */
const PORT = 2378

interface StoredService {
  readonly ID: string
  readonly Version: { Index: number }
  readonly Spec: { TaskTemplate: { ContainerSpec: { Labels?: object } } }
}

/** Makes the hosts the managers of a new swarm. */
export async function formSwarm([first, ...others]: readonly [Host, ...Host[]]): Promise<void> {
  const at = (host: Host): string => `${host.address}:${PORT}`
  const own = (host: Host): string[] => ['--listen-addr', at(host), '--advertise-addr', at(host)]
  await first.docker('swarm', 'init', ...own(first))
  const token = await first.docker('swarm', 'join-token', '-q', 'manager')
  for (const host of others)
    await host.docker('swarm', 'join', '--token', token, ...own(host), at(first))
}

/** Runs Docker Swarm on the lab's engines. Requires a lab with live-restore disabled. */
export function dockerSwarm(): System {
  let hosts: readonly Host[] = []
  const manager = (): Host => {
    const [first] = hosts
    if (!first) throw new Error('the swarm is not up')
    return first
  }
  const change = async (
    name: string,
    edit: (spec: StoredService['Spec']) => object,
  ): Promise<void> => {
    const found = (await engineCall(manager(), 'GET', `/services/${name}`)) as StoredService
    const path = `/services/${found.ID}/update?version=${found.Version.Index}`
    await engineCall(manager(), 'POST', path, { ...found.Spec, ...edit(found.Spec) })
  }
  return {
    name: 'Docker Swarm',

    async up(lab: Lab) {
      hosts = lab.hosts
      await formSwarm([manager(), ...hosts.slice(1)])
    },

    async create(service, replicas, { network, constraints = [] } = {}) {
      await engineCall(manager(), 'POST', '/services/create', {
        Name: service,
        TaskTemplate: {
          ContainerSpec: { Image: IMAGE, Command: COMMAND, StopGracePeriod: 0 },
          Placement: { Constraints: constraints },
          RestartPolicy: { Condition: 'any' },
          Networks: network === undefined ? [] : [{ Target: network }],
        },
        Mode: { Replicated: { Replicas: replicas } },
        EndpointSpec: { Mode: 'dnsrr' },
      })
    },

    async deploy(stack, settings = {}) {
      // Swarm's virtual IPs require IPVS, which some kernels do not have.
      const project = emptyWebProject({ ...settings, endpoint_mode: 'dnsrr' })
      const file = writeProject(manager(), stack, project)
      await manager().docker('stack', 'deploy', '--resolve-image', 'never', '-c', file, stack)
      return `${stack}_web`
    },

    scale: (service, replicas) =>
      change(service, () => ({ Mode: { Replicated: { Replicas: replicas } } })),

    update: (service, version) =>
      change(service, ({ TaskTemplate: task }) => {
        const labels = { ...task.ContainerSpec.Labels, [VERSION_LABEL]: version }
        return {
          TaskTemplate: { ...task, ContainerSpec: { ...task.ContainerSpec, Labels: labels } },
        }
      }),

    async remove(service) {
      await engineCall(manager(), 'DELETE', `/services/${service}`)
    },

    label: service => `com.docker.swarm.service.name=${service}`,

    async leader() {
      const nodes = (await engineCall(manager(), 'GET', '/nodes')) as {
        Description: { Hostname: string }
        ManagerStatus?: { Leader?: boolean }
      }[]
      const name = nodes.find(node => node.ManagerStatus?.Leader)?.Description.Hostname
      const host = hosts.find(host => host.name === name)
      if (!host) throw new Error('the swarm has no leader')
      return host
    },

    async isReady({ name }) {
      return (
        (await manager().docker('node', 'inspect', '-f', '{{.Status.State}}', name)) === 'ready'
      )
    },

    killManager: host => host.stopEngine('SIGKILL'),

    async write(via, name) {
      await engineCall(via, 'POST', '/configs/create', { Name: name, Data: 'eA==' })
    },
  }
}
