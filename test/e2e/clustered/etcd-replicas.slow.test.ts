// Goal: etcd as three replicas loses no acknowledged write during maintenance,
// pauses writes for at most 3 s, and recovers from a lost host.
// Method: deploy Debian's etcd with a volume per slot, and run maintenance.ts.
// Runs alone: it measures the time between writes.
import t from 'tap'
import { etcdService, maintainEtcd } from './etcd.ts'
import { LIMIT_MS } from './stack.ts'

t.setTimeout(LIMIT_MS)

t.test('etcd as three replicas survives maintenance', { timeout: LIMIT_MS }, async t => {
  const hostname = 'etcd{{.Task.Slot}}'
  const etcd = {
    ...etcdService(hostname, 'data'),
    hostname,
    deploy: { replicas: 3 },
    // Lets two members share a host while another host is drained.
    'x-skein': { volumes: { data: { per_slot: true } } },
  }
  await maintainEtcd(t, 'etcd-replicas', { services: { etcd }, volumes: { data: {} } })
})
