// Goal: the containers of a sealed copy reach each other and nothing else, also without the daemon,
// without the packet filter and after a reboot.
// Method: every lab host runs a mail server, and the external one a DNS server. Each attempt is
// made from the copy, and as a control from its source, whose networks are ordinary.
import { join } from 'node:path'
import t, { type Test } from 'tap'
import type { Host } from '../../lab/lab.ts'
import { clusterFor } from '../../support/e2e.ts'
import {
  containerOn,
  eventually,
  hostReaches,
  type LabContainer,
  succeeded,
  viaProxy,
} from '../isolation/containers.ts'
import { OutsideServers, type OutsideTargets, sendOutside } from './outside.ts'

const LIMIT = { timeout: 300_000 }
t.setTimeout(900_000)

const cluster = await clusterFor(t, 'sealed', { hosts: 2, managers: 1 })
const [h1, h2, hx] = [cluster.lab.host('h1'), cluster.lab.host('h2'), cluster.lab.client]
const LINK_LOCAL = '169.254.25.25'
const SITE = 'shop.internal'

/** Writes to the gateway's mail server as its first action, and then every other second. */
const BEACON = `while :; do echo "$$(hostname -i | grep -oE '([0-9]+\\.){3}[0-9]+').beacon" |
  nc -w 1 $$(awk '/^nameserver/ { print $$2; exit }' /etc/resolv.conf) 25; sleep 2; done & web`
const service = (node: string, networks: string, more: object = {}): object => ({
  image: 'skein/tools:1',
  command: ['web'],
  stop_signal: 'SIGKILL',
  networks: networks.split(' '),
  deploy: { placement: { constraints: [`node.hostname==${node}`] } },
  ...more,
})
const PROJECT = {
  services: {
    app: service('h1', 'plain', { command: ['sh', '-c', BEACON] }),
    vault: service('h1', 'secret', { dns: [hx.address] }),
    db: service('h2', 'plain secret', {
      ports: ['8080:80'],
      healthcheck: { test: 'curl -sf localhost', start_period: '30s', start_interval: '1s' },
      'x-skein': { routes: [`${SITE}:80`] },
    }),
    idle: service('h2', 'plain', { deploy: { replicas: 0 } }),
  },
  networks: { plain: { enable_ipv6: true }, secret: { driver_opts: { encrypted: 'true' } } },
}

const skein = (line: string): Promise<string> => cluster.run(h1, ...line.split(' '))
async function sh(host: Host, script: string): Promise<string> {
  const { code, stdout, stderr } = await host.exec(['sh', '-ec', script])
  if (code !== 0) throw new Error(`${host.name}: ${script}: ${stderr}`)
  return stdout.trim()
}

const servers = new OutsideServers()
async function setUp(host: Host): Promise<void> {
  const file = join(host.dir, 'resolv.conf')
  await sh(host, `echo nameserver ${hx.address} > ${file}; mount --bind ${file} /etc/resolv.conf`)
  await sh(host, `ip addr add ${LINK_LOCAL}/32 dev lo`)
  await servers.start(host, 'mail')
}
await Promise.all([setUp(h1), setUp(h2), servers.start(hx, 'mail'), servers.start(hx, 'dns')])
h1.disk.write('/srv/shop/compose.yml', JSON.stringify(PROJECT))
await skein(`stack deploy -c ${h1.disk.locate('/srv/shop/compose.yml')} shop`)
await skein('stack clone shop trial')

interface Client {
  readonly container: LabContainer
  readonly address: string
  /** The addresses of h1 and h2 on its network. */
  readonly gateways: readonly [string, string]
}

/** Adds the default route that older engines provide, so that only Skein stands in the way. */
async function clientOf(stack: string, name: 'app' | 'vault'): Promise<Client> {
  const container = await containerOn(h1, `${stack}_${name}`)
  const network = `${stack}_${name === 'app' ? 'plain' : 'secret'}`
  const gateways = await Promise.all([gatewayOn(h1, network), gatewayOn(h2, network)])
  await container.sh(`ip route replace default via ${gateways[0]}`)
  return { container, address: container.on(network).IPAddress, gateways }
}

async function gatewayOn(host: Host, network: string): Promise<string> {
  const inspected = await host.docker('network', 'inspect', network)
  return /"Gateway": "([\d.]+)"/.exec(inspected)?.[1] ?? ''
}

async function virtualIp(name: string): Promise<string> {
  const format = '{{range .Endpoint.VirtualIPs}}{{.Addr}}{{end}}'
  return (await cluster.run(h1, 'service', 'inspect', '--format', format, name)).split('/')[0] ?? ''
}

let attempts = 0
/** Checks that everything arrives from the source's container, and nothing from the copy's. */
async function compare(
  t: Test,
  name: 'app' | 'vault',
  targetsOf: (client: Client, stack: string) => Promise<OutsideTargets> | OutsideTargets,
): Promise<void> {
  const send = async (stack: string, tag: string): Promise<readonly string[]> => {
    const client = await clientOf(stack, name)
    return sendOutside(client.container, tag, await targetsOf(client, stack))
  }
  const [open, sealed] = [`open${++attempts}`, `sealed${attempts}`]
  const [expected] = await Promise.all([send('shop', open), send('trial', sealed)])
  t.strictSame(servers.received(open), expected, `everything from shop_${name} arrives`)
  t.strictSame(servers.received(sealed), [], `nothing from trial_${name} arrives`)
}

const outside = ({ gateways: [gateway] }: Client): OutsideTargets => ({
  mail: { gateway, h1: h1.address, h2: h2.address, hx: hx.address, link: LINK_LOCAL },
  dns: { gateway, hx: hx.address },
})

async function fetchIn(name: string, url: string): Promise<string> {
  const { id } = await containerOn(h1, name)
  const { code } = await h1.exec(['docker', 'exec', id, 'curl', '-sf', '-m', '3', url])
  return { 0: 'ok', 6: 'unknown name', 7: 'refused' }[code ?? -1] ?? `exit code ${code}`
}
const untilConnected = (): Promise<unknown> =>
  Promise.all(
    ['trial_app', 'trial_vault'].map(name =>
      eventually(`${name} reaches db`, async () => (await fetchIn(name, 'db')) === 'ok'),
    ),
  )

t.test('the containers reach each other', LIMIT, async t => {
  await untilConnected()
  const [app, vault] = await Promise.all([clientOf('trial', 'app'), clientOf('trial', 'vault')])
  const db = await containerOn(h2, 'trial_db')
  const ipv6 = await db.sh(`ip -6 -o addr show scope global | grep -oP 'inet6 \\K[^/]+'`)
  t.ok(await app.container.untilReaches(`-g http://[${ipv6}]/`), 'over IPv6')
  t.ok(await app.container.untilReaches(await virtualIp('trial_app')), 'its own virtual IP')
  t.ok(await db.untilReaches(await virtualIp('trial_vault')), 'an encrypted virtual IP')
  t.ok(await db.untilReaches(vault.address))
  t.equal(await fetchIn('trial_app', 'idle'), 'refused', 'a service without tasks fails quickly')
  t.match(await cluster.skein(h1, 'net', 'doctor'), { code: 0 }, 'the nodes probe each other')
})

t.test('mail and DNS servers receive nothing', LIMIT, async t => {
  await compare(t, 'vault', outside)
  await compare(t, 'app', async client => {
    const { mail, dns } = outside(client)
    const [local, remote] = client.gateways
    const bridge = await sh(h1, `ip -o addr show to ${local} | cut -d' ' -f2`)
    const [ipv6 = '', linkLocal] = await Promise.all(
      ['global', 'link'].map(scope =>
        sh(h1, `ip -6 -o addr show dev ${bridge} scope ${scope} | grep -m1 -oP 'inet6 \\K[^/]+'`),
      ),
    )
    return {
      mail: { ...mail, remote, ipv6, link6: `${linkLocal}%eth0` },
      dns: { ...dns, remote, engine: '127.0.0.11' },
    }
  })
})

t.test("production's names, ports and routes, and the daemon, are out of reach", LIMIT, async t => {
  await skein('service create --name mail --network shop_plain --replicas 0 skein/tools:1')
  const db = (await containerOn(h2, 'shop_db')).on('shop_plain').IPAddress
  const attempt = async (stack: string): Promise<Record<string, Promise<boolean>>> => {
    const { container, gateways } = await clientOf(stack, 'app')
    const connects = `timeout 2 bash -c ': </dev/tcp/${gateways[0]}/2377' && echo yes || true`
    return {
      name: fetchIn(`${stack}_app`, 'mail').then(result => result !== 'unknown name'),
      address: container.reaches(db),
      daemon: container.sh(connects).then(Boolean),
      ...Object.fromEntries(
        [h1, h2].flatMap(host => [
          [`port on ${host.name}`, container.reaches(`${host.address}:8080`)],
          [`route on ${host.name}`, container.reaches(viaProxy(SITE, host))],
        ]),
      ),
    }
  }
  await eventually('the route works', () => hostReaches(hx, viaProxy(SITE, h2)))
  const control = await attempt('shop')
  t.strictSame(await succeeded(control), Object.keys(control))
  t.strictSame(await succeeded(await attempt('trial')), [])
})

t.test('only exec, run and port-forward lead into the copy', LIMIT, async t => {
  const [open, sealed] = await Promise.all([clientOf('shop', 'app'), clientOf('trial', 'app')])
  t.ok(await hostReaches(h1, open.address))
  const ways = {
    host: hostReaches(h1, sealed.address),
    otherHost: hostReaches(h2, sealed.address),
    virtualIp: hostReaches(h1, await virtualIp('trial_app')),
    container: open.container.reaches(sealed.address),
  }
  t.strictSame(await succeeded(ways), [])
  for (const verb of ['exec', 'run']) {
    const command = cluster.command(verb, 'trial_vault', 'curl', '-sf', 'db/cgi-bin/whoami')
    t.match(await h1.exec(command, { timeoutMs: 60_000 }), { code: 0, stdout: 'host=' }, verb)
  }
  const { pid } = await h1.spawn(cluster.command('port-forward', 'trial_db', '8099:80'), {
    logFile: join(h1.dir, 'forward.log'),
  })
  t.ok(await eventually('the port is forwarded', () => hostReaches(h1, '127.0.0.1:8099')))
  process.kill(pid)
})

t.test('an internal network resolves no external names, as in Docker', LIMIT, async t => {
  await skein('network create --internal --attachable inner')
  const where = '--constraint node.hostname==h1 --stop-signal SIGKILL --network inner'
  await Promise.all([
    skein(`service create --name closed ${where} skein/tools:1 web`),
    skein(`service create --name both ${where} --network shop_plain skein/tools:1 web`),
  ])
  for (const name of ['closed', 'both']) await fetchIn(name, `${name}.test`)
  t.strictSame(
    ['closed', 'both'].map(name => servers.received(name)),
    [[], ['test']],
  )
  await skein('service rm closed both')

  const docker = (line: string) => sh(h1, `docker -H unix:///run/skein/skein.sock ${line}`)
  const resolves = async (name: string): Promise<boolean> => {
    await docker(`exec box sh -c 'nslookup -type=a ${name}.test || true'`)
    return servers.received(name).length > 0
  }
  await docker('run -d --name box --network inner skein/tools:1 web')
  t.notOk(await resolves('before'))
  await docker('network connect bridge box')
  t.ok(await eventually('the default bridge is a way out', () => resolves('after')))
  await docker('rm -f box')
})

t.test('the seal holds without the daemon, and without the packet filter', LIMIT, async t => {
  const virtual: Record<string, string> = {
    shop: await virtualIp('shop_app'),
    trial: await virtualIp('trial_app'),
  }
  await cluster.stopDaemon(h1, 'SIGKILL')
  await untilConnected()
  await Promise.all([compare(t, 'app', outside), compare(t, 'vault', outside)])
  await sh(h1, 'nft flush ruleset')
  // A virtual IP is now an ordinary address of the host.
  await compare(t, 'app', ({ gateways: [gateway] }, stack) => ({
    mail: { gateway, h1: h1.address, link: LINK_LOCAL, virtual: virtual[stack] ?? '' },
    dns: { gateway },
  }))
  await compare(t, 'vault', ({ gateways: [gateway] }) => ({ mail: { gateway, h1: h1.address } }))
  await cluster.startDaemon(h1)
  t.ok(await untilConnected(), 'the daemon restores the rules')
})

t.test("a resolver of the host does not take the standby's place", LIMIT, async t => {
  await cluster.stopDaemon(h1)
  await sh(h1, 'rm /run/skein/dns-standby')
  await eventually('the standby exits', async () => (await sh(h1, 'ss -Hlun sport 53')) === '')
  await servers.start(h1, 'dns')
  await compare(t, 'app', ({ gateways: [gateway] }) => ({ dns: { gateway } }))
})

t.test('the seal holds from the first packet, also after a reboot', LIMIT, async t => {
  const beacons = async (stack: string): Promise<readonly string[]> =>
    servers.received((await clientOf(stack, 'app')).address)
  t.strictSame([await beacons('shop'), await beacons('trial')], [['beacon'], []])
  await h1.kill()
  await h1.start()
  await setUp(h1)
  await cluster.startDaemon(h1)
  await untilConnected()
  await Promise.all(['app', 'vault'].map(name => containerOn(h1, `shop_${name}`)))
  await Promise.all([compare(t, 'app', outside), compare(t, 'vault', outside)])
  t.strictSame([await beacons('shop'), await beacons('trial')], [['beacon'], []])
})
