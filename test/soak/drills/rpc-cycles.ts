// Soak test drills for RPCs that write. Each drill creates, updates and removes an object.
import { CredentialKind } from '../../../proto/index.ts'
import { hasCode } from '../../../runtime/errors.ts'
import { until } from '../../support/cluster.ts'
import type { RpcClient } from '../clients/rpc.ts'
import { idleService } from '../fixtures.ts'
import { type Drill, type Turn, rpcOf } from './drill.ts'

/** @param methods space-separated names of methods in `service` */
function cycle(
  service: string,
  methods: string,
  run: (rpc: RpcClient, turn: Turn) => Promise<unknown>,
): Drill {
  return {
    endpoints: methods.split(' ').map(method => `rpc ${service}.${method}`),
    mode: 'real',
    run: turn => run(rpcOf(turn), turn),
  }
}

const labelled = (name: string) => ({ annotations: { name, labels: { updated: 'yes' } } })

/**
 * Ignores stale-version errors. Two concurrent runs may update the same object, in which case the
 * second update is rejected.
 */
function unlessStale(error: unknown): void {
  if (!hasCode(error, 'Aborted') || !/out of sequence/.test(error.message)) throw error
}

export const RPC_CYCLES: readonly Drill[] = [
  cycle('Control', 'createSecret updateSecret removeSecret', async ({ control }, { name }) => {
    const spec = { annotations: { name }, data: Buffer.from(name) }
    const { id = '', meta } = (await control.createSecret({ spec })).secret ?? {}
    await control.updateSecret({ id, specVersion: meta?.specVersion ?? 0, spec: labelled(name) })
    await control.removeSecret({ id })
  }),
  cycle('Control', 'createConfig updateConfig removeConfig', async ({ control }, { name }) => {
    const spec = { annotations: { name }, data: Buffer.from(name) }
    const { id = '', meta } = (await control.createConfig({ spec })).config ?? {}
    await control.updateConfig({ id, specVersion: meta?.specVersion ?? 0, spec: labelled(name) })
    await control.removeConfig({ id })
  }),
  cycle(
    'Control',
    'createNetwork addSubnets removeNetwork',
    async ({ control }, { name, serial }) => {
      const subnet = (half: number): { subnet: string } => ({
        subnet: `100.${64 + ((serial >> 8) % 64)}.${serial % 256}.${half * 128}/25`,
      })
      const spec = { annotations: { name }, driver: 'overlay', ipam: [subnet(0)] }
      const { id = '' } = (await control.createNetwork({ spec })).network ?? {}
      // Subnets can be added only after the allocator has processed the first subnet.
      await until(
        () => control.addSubnets({ network: id, subnets: [subnet(1)] }),
        10_000,
        () => `no subnet could be added to ${name}`,
      )
      await control.removeNetwork({ id })
    },
  ),
  cycle('Control', 'renumberIngress', async ({ control }) => {
    await control.renumberIngress({ subnet: '198.19.0.0/16', dryRun: true })
  }),
  cycle('Control', 'encryptNetworks', async ({ control }) => {
    await control.encryptNetworks({ dryRun: true })
  }),
  cycle('Control', 'createVolume removeVolume', async ({ control }, { name }) => {
    await control.createVolume({ spec: { annotations: { name } } })
    await control.removeVolume({ id: name })
  }),
  cycle(
    'Control',
    'createService updateService pinRevision removeService',
    async ({ control }, { name }) => {
      const { id = '', meta } =
        (await control.createService({ spec: idleService(name) })).service ?? {}
      const spec = idleService(name, ['UPDATED=yes'])
      await control.updateService({ id, specVersion: meta?.specVersion ?? 0, spec })
      await control.pinRevision({ id, number: 1, pinned: true })
      await control.removeService({ id })
    },
  ),
  cycle(
    'Control',
    'locatePaths deployStack planPromotion pinStackRevision rollBackStack stopStack startStack removeStack',
    async ({ control }, { name }) => {
      const stack = { name, services: [idleService(`${name}_a`)] }
      const mounts = [{ service: `${name}_a`, target: '/data' }]
      await control.locatePaths({ stack, paths: [{ name: './data', source: '/app/data', mounts }] })
      await control.deployStack(stack)
      await control.deployStack({ name, services: [idleService(`${name}_a`, ['UPDATED=yes'])] })
      const services = [idleService(`${name}-next_a`)]
      await control.planPromotion({ name: `${name}-next`, imagesFrom: name, services, force: true })
      await control.pinStackRevision({ name, number: 1, pinned: true })
      await control.rollBackStack({ name, revision: 1 })
      await control.stopStack({ name })
      await control.startStack({ name })
      await control.removeStack({ name })
    },
  ),
  cycle('Control', 'restartService restartStack', async ({ control }, { name }) => {
    await control.deployStack({ name, services: [idleService(`${name}_a`)] })
    await control.restartService({ id: `${name}_a` })
    await control.restartStack({ name })
    await control.removeStack({ name })
  }),
  cycle('Control', 'updateNode', async ({ control }, { task }) => {
    const { id = '', meta, spec = null } = (await control.getNode({ id: task.nodeId })).node ?? {}
    await control.updateNode({ id, specVersion: meta?.specVersion ?? 0, spec }).catch(unlessStale)
  }),
  cycle('Control', 'updateCluster', async ({ control }) => {
    const { meta, spec = null } = (await control.getCluster({})).cluster ?? {}
    await control.updateCluster({ specVersion: meta?.specVersion ?? 0, spec }).catch(unlessStale)
  }),
  cycle(
    'Access',
    'createRole updateRole createUser updateUser removeUser removeRole',
    async ({ access }, { name }) => {
      const annotations = { name }
      await access.createRole({ spec: { annotations, rights: ['view'], stacks: ['*'] } })
      await access.updateRole({ id: name, spec: { rights: ['view', 'logs'], stacks: ['*'] } })
      const { id = '', meta } =
        (await access.createUser({ spec: { annotations, roles: [name] } })).user ?? {}
      const spec = { annotations, roles: ['viewer'] }
      await access.updateUser({ id, specVersion: meta?.specVersion ?? 0, spec })
      await access.removeUser({ id })
      await access.removeRole({ id: name })
    },
  ),
  cycle('Access', 'createCredential removeCredential', async ({ access }, { name }) => {
    const spec = { annotations: { name }, kind: CredentialKind.TOKEN, roles: ['viewer'] }
    const { credential } = await access.createCredential({ spec })
    await access.removeCredential({ id: credential?.id ?? '' })
  }),
]
