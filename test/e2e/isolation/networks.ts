// Stacks share the ingress network and each engine's default bridge, but cannot reach each other
// there.
import type { Test } from 'tap'
import { ensurePackages } from '../../lab/install.ts'
import { runOk } from '../../lab/run.ts'
import {
  containerOn,
  eventually,
  hostReaches,
  INGRESS,
  type LabContainer,
  succeeded,
  viaProxy,
} from './containers.ts'
import type { World } from './world.ts'

const IMAGE = 'skein/tools:1'

const service = (node: string, script: string, rest: string): string => `
    image: ${IMAGE}
    command: [sh, -c, '${script}']
    stop_signal: SIGKILL
    deploy: { placement: { constraints: [node.hostname==${node}] } }
    ${rest}`

/** Port 9000 is private. Port 9001 becomes the port of a forward authentication service. */
const BLOG = `services:
  web: ${service('h2', 'httpd -p 9000 -h /www; httpd -p 9001 -h /www; web', 'ports: ["8180:80", "8180:7/udp"]')}
    x-skein: { routes: [{ host: blog.test, port: 80 }] }
`
/** `far` listens only on its host name. */
const SHOP = `services:
  near: ${service('h2', 'httpd -p 81 -h /www; web', 'ports: ["8181:80", { published: 8185, target: 81, mode: host }]')}
  far: ${service('h3', 'grep $$HOSTNAME /etc/hosts | cut -f1 > /tmp/own; web $$(head -1 /tmp/own):80', 'ports: ["8182:80"]')}
    extra_hosts: ["printer:192.0.2.9"]
    x-skein: { routes: [{ host: shop.test, port: 80 }] }
`

interface Stacks {
  readonly web: LabContainer
  readonly near: LabContainer
  readonly far: LabContainer
}

export async function encryptedIngress(t: Test, world: World): Promise<void> {
  await ensurePackages(['wireguard-tools', 'wireguard-go'])
  await removeIngress(world)
  await world.admin('network', 'create', '--ingress', '--opt', 'encrypted', 'ingress')
  const stacks = await deploy(world)
  await declaredPaths(t, world, stacks)
  await directPaths(t, world, stacks)
  await removeStacks(world)
  await removeIngress(world)
}

export async function plainIngress(t: Test, world: World): Promise<void> {
  const { cluster, admin } = world
  const [h1, h2] = [cluster.lab.host('h1'), cluster.lab.host('h2')]
  const stacks = await deploy(world)
  await declaredPaths(t, world, stacks)
  await t.test('a server that listens on $HOSTNAME', t => hostName(t, world, stacks))

  const route = 'staff.test:80,forward_auth=blog_web:9001/'
  await admin('service', 'update', '--detach', '--route-add', route, 'blog_web')
  await eventually('forward authentication works on a port without a route', () =>
    hostReaches(cluster.lab.client, viaProxy('staff.test', h1)),
  )
  await eventually(
    'the doctor finds no problem',
    async () => (await cluster.skein(h1, 'net', 'doctor')).code === 0,
  )

  await cluster.stopDaemon(h2)
  try {
    await directPaths(t, world, stacks)
    await forgedFrames(t, world, stacks)
  } finally {
    await cluster.startDaemon(h2)
  }
  await removeStacks(world)
}

async function deploy({ cluster: { lab }, shop, blog }: World): Promise<Stacks> {
  await ensurePackages(['haproxy'])
  for (const { code, stderr } of await Promise.all([shop.deploy(SHOP), blog.deploy(BLOG)]))
    if (code !== 0) throw new Error(stderr)
  return {
    web: await containerOn(lab.host('h2'), 'blog_web'),
    near: await containerOn(lab.host('h2'), 'shop_near'),
    far: await containerOn(lab.host('h3'), 'shop_far'),
  }
}

async function removeStacks({ admin, cluster }: World): Promise<void> {
  await admin('stack', 'rm', 'shop', 'blog')
  await eventually('the stacks are removed', async () => {
    const filters = ['--filter', 'name=shop_', '--filter', 'name=blog_']
    const left = await Promise.all(cluster.lab.hosts.map(it => it.docker('ps', '-q', ...filters)))
    return left.join('') === '' && !/shop_default|blog_default/.test(await admin('network', 'ls'))
  })
}

async function removeIngress({ admin, cluster }: World): Promise<void> {
  await eventually('the ingress network is removed', async () => {
    if (/\bingress\b/.test(await admin('network', 'ls'))) await admin('network', 'rm', 'ingress')
    const left = await Promise.all(cluster.lab.hosts.map(host => host.docker('network', 'ls')))
    return !left.join().includes(INGRESS)
  })
}

async function declaredPaths(t: Test, { cluster: { lab } }: World, stacks: Stacks): Promise<void> {
  for (const host of lab.hosts)
    for (const target of [`${host.address}:8180`, viaProxy('blog.test', host)])
      await Promise.all([
        eventually(`a client reaches ${target}`, () => hostReaches(lab.client, target)),
        ...[stacks.web, stacks.near, stacks.far].map(from => from.untilReaches(target)),
      ])
  t.pass('clients and containers reach the published port and the route through every node')
  t.ok(await stacks.web.untilReaches(`${lab.host('h2').address}:8185`), 'and a host-mode port')
}

async function directPaths(t: Test, { cluster }: World, { web, near, far }: Stacks): Promise<void> {
  const { IPAddress: address } = web.on(INGRESS)
  const h1 = cluster.lab.host('h1')
  const before = await web.strayDatagrams()
  for (const from of [near, far]) await from.sh(`echo > /dev/udp/${address}/7`)
  const attempts = {
    'same node, routed port': near.reaches(address),
    'same node, private port': near.reaches(`${address}:9000`),
    'other node, routed port': far.reaches(address),
    'other node, private port': far.reaches(`${address}:9000`),
    'own host, private port': hostReaches(cluster.lab.host('h2'), `${address}:9000`),
    'other host, private port': hostReaches(h1, `${address}:9000`),
  }
  t.strictSame(await succeeded(attempts), [], 'the ingress address is closed')
  t.equal(await web.strayDatagrams(), before, 'no datagram arrives')
  await eventually('a datagram arrives through the published port', async () => {
    await far.sh(`echo > /dev/udp/${h1.address}/8180`)
    return (await web.strayDatagrams()) > before
  })
}

/** A container can send the same frames through a raw socket, which the engine allows by default. */
async function forgedFrames(t: Test, { cluster }: World, stacks: Stacks): Promise<void> {
  const { web, near, far } = stacks
  const { IPAddress: address, MacAddress: mac, Gateway: gateway } = web.on(INGRESS)
  const own = web.on('blog_default').IPAddress
  const remoteGateway = far.on(INGRESS).Gateway
  const withIpv6 = (host: number): string =>
    `sysctl -qw net.ipv6.conf.$DEV.disable_ipv6=0; ip addr add fe80::${host}/64 dev $DEV nodad`
  const routed = (to: string, how: string): string =>
    `ip route add ${to} ${how}; echo > /dev/udp/${to}/9; ip route del ${to}`
  const claiming = (source: string, script: string): string =>
    `ip addr add ${source}/32 dev $DEV; ${script}; ip addr del ${source}/32 dev $DEV`
  await web.sh(withIpv6(1))
  for (const to of [address, own]) await near.sh(`ip neigh replace ${to} lladdr ${mac} dev $DEV`)
  const attempts: readonly (readonly [string, LabContainer, string])[] = [
    ['its gateway as a router', near, routed(address, `via ${gateway}`)],
    ["the task's gateway as a router", far, routed(address, `via ${gateway}`)],
    ["the task's other address", near, routed(own, 'dev $DEV')],
    ...[gateway, remoteGateway].map((source): [string, LabContainer, string] => [
      `the address of gateway ${source}`,
      near,
      claiming(source, routed(address, `dev $DEV src ${source}`)),
    ]),
    [
      'IPv6',
      near,
      `${withIpv6(2)}; ip neigh replace fe80::1 lladdr ${mac} dev $DEV; echo > /dev/udp/fe80::1%$DEV/9`,
    ],
  ]
  for (const [title, from, script] of attempts) {
    const before = await web.strayDatagrams()
    await from.sh(script)
    t.equal(await web.strayDatagrams(), before, `nothing arrives by using ${title}`)
  }

  const announce = (ip: string): string => `busybox arping -q -U -c 1 -w 1 -I $DEV ${ip} || true`
  for (const ip of [gateway, address]) await near.sh(claiming(ip, announce(ip)))
  const h2 = cluster.lab.host('h2')
  const { MacAddress: forger } = near.on(INGRESS)
  t.notMatch(await web.sh(`ip neigh show ${gateway}`), forger, 'the task keeps its gateway')
  t.match((await h2.exec(['ip', 'neigh', 'show', address])).stdout, mac, 'the node keeps the task')
  for (const claimed of [mac, far.on(INGRESS).MacAddress]) {
    const portOf = async (): Promise<string> =>
      (await h2.exec(['sh', '-c', `bridge fdb show | grep '^${claimed}.*master'`])).stdout
    const before = await portOf()
    await near.sh(`ip link set $DEV address ${claimed}; echo > /dev/udp/${gateway}/9`)
    t.equal(await portOf(), before, `frames for ${claimed} are not diverted`)
  }
}

async function hostName(t: Test, { cluster: { lab } }: World, stacks: Stacks): Promise<void> {
  const { near, far } = stacks
  const h3 = lab.host('h3')
  const own = far.on('shop_default').IPAddress
  t.equal(await h3.docker('exec', far.id, 'cat', '/tmp/own'), own, '$HOSTNAME has one address')
  t.match(await h3.docker('exec', far.id, 'cat', '/etc/hosts'), /^192\.0\.2\.9\sprinter$/m)
  await near.untilReaches(own)
  for (const host of lab.hosts)
    for (const target of [`${host.address}:8182`, viaProxy('shop.test', host)])
      await eventually(`a client reaches ${target}`, () => hostReaches(lab.client, target))
  await h3.docker('exec', far.id, 'httpd', '-h', '/www', '-p', `${far.on(INGRESS).IPAddress}:81`)
  t.ok(await near.untilReaches(`${own}:81`), 'its stack reaches a server on the ingress address')
}

export async function defaultBridge(t: Test, { cluster, admin }: World): Promise<void> {
  const h1 = cluster.firstHost()
  const docker = (...args: string[]): Promise<string> =>
    runOk(h1.command(['docker', '-H', 'unix:///run/skein/skein.sock', ...args]))
  const inStack = (stack: string): string[] => ['--label', `com.docker.stack.namespace=${stack}`]
  const create = async (name: string, ...flags: string[]): Promise<LabContainer> => {
    const placed = ['--constraint', 'node.hostname==h1', '--stop-signal', 'SIGKILL', ...flags]
    await admin('service', 'create', '--detach', '--name', name, ...placed, IMAGE, 'web')
    return containerOn(h1, name)
  }
  const run = ['run', '-e', 'constraint:node==h1']
  await h1.docker('run', '-d', '--name', 'unmanaged', IMAGE, 'web')
  const [db, cache, cart, unmanaged] = await Promise.all([
    create('blog_db', ...inStack('blog'), '--publish', 'mode=host,published=8183,target=80'),
    create('blog_cache', ...inStack('blog')),
    create('shop_cart', ...inStack('shop')),
    containerOn(h1, 'unmanaged'),
  ])
  const { IPAddress: address, Gateway: gateway } = db.on('bridge')
  t.ok(await cache.untilReaches(address), 'a stack reaches its own task')
  t.ok(await cart.untilReaches(`${h1.address}:8183`), 'another stack reaches its published port')
  t.ok(await unmanaged.untilReaches(address), 'an unmanaged container reaches a task')
  t.ok(await cart.untilReaches(unmanaged.on('bridge').IPAddress), 'and is reached by one')

  const probe = ['sh', '-c', `curl -s -m 1 ${address} || echo closed`]
  const first = await docker(...run, '--rm', ...inStack('shop'), IMAGE, ...probe)
  t.equal(first.trim(), 'closed', 'a new container is isolated from its first packet')
  await docker(...run, '-d', '--name', 'solo', '-p', '8184:80', IMAGE, 'web')
  const solo = await containerOn(h1, 'solo')
  await cart.untilReaches(`${h1.address}:8184`)
  const attempts = {
    task: cart.reaches(address),
    'standalone container': cart.reaches(solo.on('bridge').IPAddress),
    'its ingress address': cart.reaches(solo.on(INGRESS).IPAddress),
  }
  t.strictSame(await succeeded(attempts), [], 'a stack reaches nothing outside it')
  await cart.sh(`ip route add ${address} via ${gateway}`)
  t.notOk(await cart.reaches(address), 'not even through the gateway')

  await admin('service', 'rm', 'blog_db', 'blog_cache', 'shop_cart')
  await docker('rm', '-f', 'solo')
  await h1.docker('rm', '-f', 'unmanaged')
  await eventually(
    'the rules are removed',
    async () => !(await h1.exec(['nft', 'list', 'tables'])).stdout.includes('skein_stacks'),
  )
}
