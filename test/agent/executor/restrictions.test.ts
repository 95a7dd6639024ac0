// Goal: no container is created without a restriction that its engine is too old to know, and
// an engine that leaves its ports to the host's firewall is noticed.
// Method: check create bodies against API versions, and read the settings of a made-up process.
import t from 'tap'
import { requireRestrictions } from '../../../agent/executor/docker/restrictions.ts'
import { isIptablesDisabled } from '../../../agent/executor/docker/iptables-setting.ts'

t.test('a umask requires API 1.56', async t => {
  const body = { HostConfig: { Umask: 0o77 } }
  t.throws(() => requireRestrictions(body, '1.55'), /umask requires Docker Engine 29\.8/)
  t.doesNotThrow(() => requireRestrictions(body, '1.56'))
  t.doesNotThrow(() => requireRestrictions({ HostConfig: { Umask: null } }, '1.41'))
})

t.test('a recursively read-only mount requires API 1.44', async t => {
  const body = { HostConfig: { Mounts: [{}, { BindOptions: { ReadOnlyForceRecursive: true } }] } }
  t.throws(() => requireRestrictions(body, '1.43'), /requires Docker Engine 25/)
  t.doesNotThrow(() => requireRestrictions(body, '1.44'))
})

t.test("iptables is read from the engine's flags and from the file that they select", async t => {
  const isDisabled = (line: string, pidFile = '/run/docker.pid'): boolean => {
    const files = new Map([
      [pidFile, '7'],
      ['/proc/7/cmdline', line.replaceAll(' ', '\0')],
      ['/proc/7/root//etc/docker/daemon.json', '{ "iptables": true }'],
      ['/proc/7/root//etc/off.json', '{ "iptables": false }'],
    ])
    return isIptablesDisabled({ read: path => files.get(path) })
  }
  t.equal(isDisabled('/usr/bin/dockerd -H fd://'), false)
  t.equal(isDisabled('dockerd --iptables=false'), true)
  t.equal(isDisabled('dockerd -H fd:// --config-file /etc/off.json'), true)
  t.equal(isDisabled('dockerd --config-file=/etc/off.json', '/proc/1/root/run/docker.pid'), true)
  t.equal(isDisabled('other --iptables=false'), false, 'the process ID has been reused')
})
