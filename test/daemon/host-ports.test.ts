// Goal: a node finds the ports that its daemon and SSH server need, and never publishes its own.
// Method: read a host's files from a directory, and hold ports with sockets that record their use.
import { Registry } from 'prom-client'
import t from 'tap'
import { PortHolder } from '../../agent/network/ports/hold.ts'
import { Relay } from '../../agent/network/ports/relay.ts'
import { resolveConfig } from '../../daemon/config.ts'
import { listenersOf, readSshPorts } from '../../daemon/host/ports.ts'
import { ClientIp } from '../../proto/index.ts'
import { SimClock } from '../../runtime/clock.ts'
import { systemHostPaths } from '../../runtime/host-paths.ts'

t.test("the SSH server's ports come from its configuration", async t => {
  const ssh = {
    sshd_config: '#Port 1\nport 2201 # new\nListenAddress 10.0.0.1\nListenAddress fd00::2\n',
    'sshd_config.d': { 'a.conf': 'ListenAddress [::]:2202', 'a.bak': 'Port 3' },
  }
  const system = { 'ssh.socket.d': { 'a.conf': 'ListenStream=\nListenStream=0.0.0.0:2203\n' } }
  const root = t.testdir({ etc: { ssh, systemd: { system } } })
  t.same(await readSshPorts(systemHostPaths(root)), [2201, 2202, 2203])
})

t.test(
  "a manager leaves the console's port free, even if a stored service publishes it",
  async t => {
    const bound = new Set<string>()
    const hold = async (_protocol: string, address: string) => {
      bound.add(address)
      return { release: async () => void bound.delete(address) }
    }
    const relay = new Relay({
      sockets: { hold },
      registry: new Registry(),
      clock: new SimClock(),
      relayed: () => undefined,
    })
    let isManager = false
    const config = resolveConfig({}, {}, undefined)
    const holder = new PortHolder({ hold }, relay, () => listenersOf(config, isManager))
    const port = {
      protocol: 'tcp',
      published: 2443,
      hostIp: '',
      clientIp: ClientIp.PRESERVE,
      backends: [],
    } as const
    t.same([(await holder.hold([port])).size, bound.size], [0, 2])
    isManager = true
    t.match((await holder.hold([port])).get('2443/tcp'), '--api-listen')
    t.equal(bound.size, 0)
  },
)
