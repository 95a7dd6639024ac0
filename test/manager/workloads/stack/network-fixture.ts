// A stack whose services share one network, for the tests of changes to that network.
import type { Test } from 'tap'
import {
  type DeployStackRequestInit,
  DependencyCondition,
  type NetworkSpecInit,
  type ServiceSpecInit,
  type StackStep,
  type Task,
  TaskState,
} from '../../../../proto/index.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import { SECOND } from '../../world.ts'
import { aStack, spec, withClients } from './fixture.ts'

export const NET = 'shop_net'
export const subnets = (...list: string[]): NetworkSpecInit => ({
  ipam: list.map(subnet => ({ subnet })),
})
export const FIRST = subnets('10.1.0.0/24')
export const after = (service: string) => ({
  rollout: { dependsOn: [{ service, condition: DependencyCondition.DEPENDENCY_STARTED }] },
})

export const attached = (name: string, more: ServiceSpecInit = {}, image = 'v1', address = '') =>
  spec(name, image, {
    ...more,
    task: { networks: [{ target: NET, aliases: [name], addresses: address ? [address] : [] }] },
  })

export const shop = (image = 'v1') => [
  attached('db'),
  attached('web', { replicated: { replicas: 2 }, ...after('db') }, image),
]

export async function aNetworkedStack(t: Test, services = shop(), settings = FIRST) {
  const stack = withClients(await aStack(t, ['n1', 'n2']))
  const { store } = stack.w
  const request = (network: NetworkSpecInit, more: DeployStackRequestInit = {}) => ({
    networks: [{ name: NET, spec: { driver: 'overlay', ...network } }],
    ...more,
  })
  const live = (): readonly Task[] =>
    store.view(tx => tx.list('task')).filter(task => task.status?.state === TaskState.RUNNING)
  const networks = () => store.view(tx => tx.list('network')).filter(({ spec }) => !spec?.ingress)
  /** Deploys, and returns the running tasks after every write until the stack has settled. */
  const change = async (
    network: NetworkSpecInit,
    specs = services,
    more: DeployStackRequestInit = {},
  ) => {
    const moments: (readonly Task[])[] = []
    const unwatch = store.watch(() => void moments.push(live()))
    const { steps } = await stack.deploy(specs, request(network, more))
    await stack.run(5 * SECOND)
    unwatch()
    const step = (name: string) => steps?.find(each => each.name === name) as StackStep
    return { moments, step }
  }
  await change(settings)
  return {
    ...stack,
    request,
    change,
    live,
    networks,
    ids: () => live().map(({ id }) => id),
    /** The name and subnet of each network. */
    summary: () => networks().map(network => `${nameOf(network)} ${network.subnet}`),
    /** The first three bytes of the addresses of each running task. */
    prefixes: () =>
      live().map(task => task.networks.map(({ address }) => address.replace(/\.\d+$/, '')).join()),
  }
}
