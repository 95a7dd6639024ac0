// Goal: a task's host name does not resolve to its address on the ingress network.
// Method: builds the file for a task that is on its own network and on the ingress network.
import t from 'tap'
import { hostsFile } from '../../../agent/executor/docker/hosts-file.ts'
import { make } from '../../../proto/codec.ts'
import { type ContainerSpecInit, v1 } from '../../../proto/index.ts'

const OWN = { networkId: 'own', address: '10.1.0.2' }
const INGRESS = { networkId: 'ingress', address: '10.0.0.2' }

/** Returns the lines that follow the standard entries. */
function linesOf(container: ContainerSpecInit, networks = [OWN, INGRESS]): string[] | undefined {
  const task = make(v1.Task, { networks, spec: { container, networks: [{ target: 'own' }] } })
  return hostsFile(task, [], '0123456789abcdef')?.data.toString().split('\n').slice(6, -1)
}

t.test('lists the extra hosts, and the host name on its own network', async t => {
  t.strictSame(linesOf({}), ['10.1.0.2\t0123456789ab'])
  t.strictSame(linesOf({ hostname: 'mail', domainname: 'shop.test', hosts: ['db=[fd00::1]'] }), [
    'fd00::1\tdb',
    '10.1.0.2\tmail.shop.test mail',
  ])
})

t.test('leaves the file to the engine or the user where necessary', async t => {
  t.equal(linesOf({}, [OWN]), undefined)
  t.equal(linesOf({}, [INGRESS]), undefined)
  t.equal(linesOf({ hosts: ['host.docker.internal:host-gateway'] }), undefined)
  t.equal(linesOf({ mounts: [{ target: '/etc/hosts' }] }), undefined)
})
