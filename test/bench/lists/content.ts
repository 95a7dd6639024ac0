// Test data for a large cluster: the objects in the store and the responses from its engines.
import type { MemoryStore } from '../../../manager/state/store/memory-store.ts'
import { newService } from '../../../manager/workloads/admission/service.ts'
import { make } from '../../../proto/codec.ts'
import { type ServiceSpec, v1 } from '../../../proto/index.ts'
import { seededRandom } from '../../../runtime/random.ts'
import { containerName } from '../../../services/task/task.ts'
import { aNode } from '../../manager/api/fixture.ts'
import { aRunningTask } from '../task.ts'

const SERVICES = 3_000
const TASKS = 10_000
const NODES = 100
const BATCH = 200
/**
 * Number of objects to create for each of the remaining kinds: volumes, secrets, configs, networks
 * and standalone containers.
 */
const OTHERS = 1_000
const IMAGES = 50

export async function fill(store: MemoryStore): Promise<void> {
  const random = seededRandom(7)
  await store.update(tx => {
    for (let n = 0; n < NODES; n++) tx.create('node', aNode(`node-${n}`))
    for (const id of ['front', 'back'])
      tx.create('network', make(v1.Network, { id, spec: { annotations: { name: id } } }))
  })
  const others = Array.from({ length: OTHERS }, (_, n) => `other-${n}`)
  await store.batch(others, (tx, name) => {
    const object = { id: name, spec: { annotations: { name, labels: { tier: 'backend' } } } }
    tx.create('network', make(v1.Network, object))
    tx.create('secret', make(v1.Secret, object))
    tx.create('config', make(v1.Config, object))
    tx.create('volume', make(v1.Volume, object))
    tx.create('container', make(v1.StandaloneContainer, object))
  })
  for (let at = 0; at < TASKS; at += BATCH) {
    await store.update(tx => {
      for (let n = at; n < at + BATCH; n++) {
        const service = n % SERVICES
        const id = `service-${service}`
        const names = { serviceId: id, serviceName: `web-${service}` }
        const slot = Math.floor(n / SERVICES) + 1
        const task = { ...aRunningTask(random, n, NODES), ...names, slot }
        tx.create('task', task)
        if (slot > 1) continue
        const spec: ServiceSpec = {
          ...make(v1.ServiceSpec, { replicated: { replicas: 3 } }),
          annotations: { name: names.serviceName, labels: task.serviceLabels },
          task: task.spec,
        }
        tx.create('service', newService(id, spec, 1_700_000_000_000 + n))
      }
    })
  }
}

/** Returns a function that handles list requests to a node's engine. */
export function engines(store: MemoryStore): (nodeId: string, path: string) => string {
  const containers = rowsOfEngines(store)
  const images = JSON.stringify(
    Array.from({ length: IMAGES }, (_, n) => ({
      Id: `sha256:${String(n).padStart(64, '0')}`,
      Created: 1_700_000_000 + n,
      RepoTags: [`app-${n}:1`],
      RepoDigests: [],
    })),
  )
  const volumes = JSON.stringify(
    Array.from({ length: OTHERS / NODES }, (_, n) => ({ Name: `data-${n}`, Driver: 'local' })),
  )
  return (nodeId, path) => {
    const rows = containers.get(nodeId) ?? '[]'
    if (path.includes('/containers/json')) return rows
    if (path.includes('/images/json')) return images
    return `{"Volumes":${volumes},"Containers":${path.includes('/system/df') ? rows : '[]'}}`
  }
}

/** Returns each engine's response to `docker ps`. */
function rowsOfEngines(store: MemoryStore): ReadonlyMap<string, string> {
  const nodes = store.view(tx =>
    tx.list('node').map(({ id }) => ({ id, tasks: tx.tasksOnNode(id) })),
  )
  return new Map(
    nodes.map(({ id, tasks }) => [
      id,
      JSON.stringify(
        tasks.map(task => ({
          Id: task.status?.container?.containerId,
          Names: [`/${containerName(task)}`],
          Image: task.spec?.container?.image,
          ImageID: `sha256:${'0'.repeat(64)}`,
          Command: '/usr/local/bin/web --listen 0.0.0.0:8080',
          Created: 1_700_000_000,
          Ports: [{ PrivatePort: 8080, Type: 'tcp' }],
          Labels: {
            ...task.spec?.container?.labels,
            'io.skein.service.id': task.serviceId,
            'io.skein.service.name': task.serviceName,
            'io.skein.task.id': task.id,
          },
          State: 'running',
          Status: 'Up 3 days (healthy)',
          HostConfig: { NetworkMode: 'none' },
          NetworkSettings: { Networks: {} },
          Mounts: [],
        })),
      ),
    ]),
  )
}
