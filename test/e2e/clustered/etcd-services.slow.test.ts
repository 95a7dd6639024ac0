// Goal: etcd as three services loses no acknowledged write during maintenance,
// pauses writes for at most 3 s, and recovers from a lost host.
// Method: deploy Debian's etcd from a Compose file without x-skein keys, and run maintenance.ts.
// Runs alone: it measures the time between writes.
import t from 'tap'
import { etcdService, maintainEtcd, MEMBERS } from './etcd.ts'
import { LIMIT_MS } from './stack.ts'

t.setTimeout(LIMIT_MS)

t.test('etcd as three services survives maintenance', { timeout: LIMIT_MS }, async t => {
  const services = Object.fromEntries(MEMBERS.map(name => [name, etcdService(name, name)]))
  const volumes = Object.fromEntries(MEMBERS.map(name => [name, {}]))
  await maintainEtcd(t, 'etcd-services', { services, volumes })
})
