// Goal: a host stays reachable after its address changes, and unusable addresses are reported.
// Method: use interface lists in the format of os.networkInterfaces(), and real directories.
import t from 'tap'
import type { NetworkInterfaceInfo } from 'node:os'
import type { Interfaces } from '../../daemon/host/choose-addresses.ts'
import { updatedAddresses } from '../../daemon/host/follow-addresses.ts'
import { hostProblems, shortageOf } from '../../daemon/host/problems.ts'

const on = (addresses: Readonly<Record<string, readonly string[]>>): Interfaces =>
  Object.fromEntries(
    Object.entries(addresses).map(([device, all]) => [
      device,
      all.map(address => ({ address, internal: false }) as NetworkInterfaceInfo),
    ]),
  )
const place = { address: '10.0.0.2', dataPathAddress: '10.0.0.2', managers: [] }

t.test('uses the new address of the interface that had the old address', async t => {
  const seen = updatedAddresses(place, on({ eth0: ['10.0.0.2'], eth1: ['10.9.0.2'] }), '')
  t.same(seen, { ...place, device: 'eth0' })
  t.equal(updatedAddresses(seen, on({ eth0: ['10.0.0.2'] }), ''), seen, 'nothing changed')
  const moved = updatedAddresses(
    seen,
    on({ eth1: ['10.9.0.2'], eth0: ['fe80::1', '10.0.0.77'] }),
    '',
  )
  t.same(moved, { ...seen, address: '10.0.0.77', dataPathAddress: '10.0.0.77' })
  t.equal(
    updatedAddresses(seen, on({ eth1: ['10.9.0.2'], eth0: [] }), ''),
    seen,
    'does not fall back to another interface',
  )
  const nat = { ...seen, address: '203.0.113.5' }
  const behind = updatedAddresses(nat, on({ eth0: ['10.0.0.77'] }), '')
  t.same(behind, { ...nat, dataPathAddress: '10.0.0.77' }, 'an external (NAT) address is kept')
  t.equal(
    updatedAddresses(place, on({ eth0: ['10.0.0.77'] }), ''),
    place,
    'an address that was never seen on an interface is kept',
  )
})

t.test('the configured address takes precedence while the host has it', async t => {
  const seen = { ...place, device: 'eth0' }
  const both = on({ eth0: ['10.0.0.2'], eth1: ['10.9.0.2'] })
  const chosen = updatedAddresses(seen, both, '10.9.0.2')
  t.same(chosen, { ...seen, dataPathAddress: '10.9.0.2', device: 'eth1' })
  t.equal(updatedAddresses(seen, both, '10.5.5.5'), seen)
})

t.test('reports a lost address and a full disk, each with its reason', async t => {
  const parts = {
    dataPathAddress: '10.0.0.2',
    interfaces: on({ eth0: ['10.0.0.2'] }),
    directories: [t.testdir(), '/no/such/directory'],
    minFreeMib: 1,
  }
  t.same(await hostProblems(parts), [])
  const problems = await hostProblems({ ...parts, interfaces: on({ eth0: [] }), minFreeMib: 1e12 })
  t.match(problems, [
    { part: 'data path', reason: /no interface on this host has the address 10\.0\.0\.2/ },
    { part: 'disk', reason: /^less than 1000000000000 MiB of free space in / },
  ])
})

t.test('behind NAT, the local address follows its interface and the outer one stays', async t => {
  const outer = { address: '203.0.113.1', dataPathAddress: '203.0.113.1', managers: [] }
  const nat = { ...outer, localAddress: '10.0.0.2', device: 'eth0' }
  const host = on({ eth0: ['10.0.0.2'], ovwg0: ['203.0.113.1'] })
  t.equal(updatedAddresses(nat, host, ''), nat)
  t.equal(updatedAddresses(nat, host, '203.0.113.1'), nat)
  t.same(updatedAddresses(nat, on({ eth0: ['10.0.0.7'] }), ''), {
    ...nat,
    localAddress: '10.0.0.7',
  })
  t.same(updatedAddresses(nat, host, '203.0.113.9'), {
    ...nat,
    address: '203.0.113.9',
    dataPathAddress: '203.0.113.9',
  })
  t.same(updatedAddresses(nat, host, '10.0.0.2'), {
    ...outer,
    dataPathAddress: '10.0.0.2',
    device: 'eth0',
  })
})

t.test('a disk without free inodes is full', async t => {
  const stats = { bavail: 1e6, bsize: 4_096, ffree: 0 }
  t.match(shortageOf({ ...stats, files: 1e6 }, '/data', 64), 'free inodes in /data')
  t.equal(shortageOf({ ...stats, files: 0 }, '/data', 64), undefined)
})
