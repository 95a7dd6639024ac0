// Goal: the replicas that are predicted to stay down after the loss of a node are exactly those
// that do.
// Method: fill random clusters with services that compete for capacity, ports and nodes, predict
// the loss of every node, cut off one of them under the leader's real loops, and count replicas.
import t from 'tap'
import { HostLossAdvisor } from '../../../../manager/workloads/host-loss/advisor.ts'
import { isGlobal } from '../../../../services/service/service.ts'
import { SECOND } from '../../world.ts'
import { randomCluster } from '../drain/random-cluster.ts'

const { HOST_LOSS_SEEDS = '16' } = process.env

t.test('the predicted replicas stay down, and no others', async t => {
  const codes = new Set<string>()
  for (let seed = 1; seed <= Number(HOST_LOSS_SEEDS); seed++) {
    const { world, nodes, below } = await randomCluster(seed)
    const { store, clock, parts } = world
    const lost = nodes[below(nodes.length)] ?? ''
    const services = store.view(tx => tx.list('service')).filter(({ spec }) => !isGlobal(spec!))
    const slotsOn = (id: string, isIncluded: (nodeId: string) => boolean) =>
      new Set(world.running(id).flatMap(({ nodeId, slot }) => (isIncluded(nodeId) ? slot : [])))
    const affected = services.map(({ id }) => [id, slotsOn(id, each => each === lost)] as const)
    const deps = { store, clock, addresses: parts.addresses, onlyCopies: () => new Map() }
    const risks = (await new HostLossAdvisor(deps).assess()).risks.filter(
      ({ nodeId }) => nodeId === lost,
    )

    world.agent(lost).cut()
    await world.run(60 * SECOND)
    const actual = affected.flatMap(([id, slots]) => {
      const left = slotsOn(id, each => each !== lost)
      const down = [...slots].filter(slot => !left.has(slot)).length
      return down > 0 ? `${id} ${down}` : []
    })
    const predicted = risks.map(({ serviceId, lostReplicas }) => `${serviceId} ${lostReplicas}`)
    t.same(predicted.toSorted(), actual.toSorted(), `seed ${seed}`)
    for (const { code } of risks) codes.add(code)
    await world.stop()
  }
  t.same([...codes].toSorted(), ['capacity', 'data', 'placement', 'restart-policy'])
})
