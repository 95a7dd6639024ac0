// Goal: with only the documented ports open, names, published ports, routes and encrypted networks
// work under ufw, firewalld and a default-deny nftables ruleset, also after a reload. The doctors
// name the firewall when it is the cause, and a node that leaves removes its rules.
// Method: one cluster whose three hosts each run a different firewall, in their own namespaces.
import t from 'tap'
import { installFirewalls, runScript as sh, startFirewalld } from '../lab/firewalls.ts'
import type { Host } from '../lab/lab.ts'
import { Cluster, until } from '../support/cluster.ts'
import { labFor } from '../support/e2e.ts'

t.setTimeout(600_000)

const RULESET = `table inet filter
delete table inet filter
table inet filter {
  chain input {
    type filter hook input priority filter; policy drop;
    ct state invalid drop
    ct state established,related accept
    iif lo accept
    tcp dport { 80, 443, 2377, 2378 } accept
    udp dport { 4790, 51840 } accept
  }
  chain forward {
    type filter hook forward priority filter; policy accept;
    meta l4proto tcp ct original proto-dst 8081 drop
    counter reject
  }
}`
const SERVER = 'mkdir /www; hostname > /www/index.html; exec httpd -f -p 80 -h /www'

const lab = await labFor(t, 'firewall')
const [ufw, firewalld, nftables] = lab.hosts as [Host, Host, Host]
const reloadNftables = (): Promise<string> => sh(nftables, 'echo "$1" | nft -f -', RULESET)
await Promise.all([
  installFirewalls(ufw).then(() =>
    sh(ufw, `ufw allow Skein; ufw allow 'Skein Proxy'; ufw --force enable`),
  ),
  (async () => {
    await installFirewalls(firewalld)
    await firewalld.stopEngine()
    await startFirewalld(firewalld)
    await sh(
      firewalld,
      'firewall-cmd --permanent --add-service=skein --add-service=skein-proxy; firewall-cmd --reload',
    )
    await firewalld.startEngine()
  })(),
  reloadNftables(),
])
const cluster = await Cluster.up(lab, { managers: 1 })
const skein = (line: string, ...rest: string[]): Promise<string> =>
  cluster.run(ufw, ...line.split(' '), ...rest)
await skein('swarm update --encrypt-networks')
await skein('network create --opt encrypted=false --ipv6 plain')
await skein('network create --opt encrypted secret')
await Promise.all(
  Object.entries({ plain: 8080, secret: 8081 }).map(([name, port]) =>
    skein(
      `service create --name ${name}-web --mode global --stop-grace-period 0s --hostname {{.Node.Hostname}} --network ${name} --publish ${port}:80 --route ${name}.test:80,tls=off skein/tools:1 sh -c`,
      SERVER,
    ),
  ),
)

async function inTask(host: Host, service: string, script: string): Promise<string> {
  const id = (await host.docker('ps', '-qf', `name=${service}`)).trim()
  return (await host.exec(['docker', 'exec', id, 'sh', '-c', script])).stdout
}

/** Returns a script that prints the names of the hosts that respond to three requests. */
const responders = (get: string): string => `for i in 1 2 3; do ${get}; done | sort | xargs`
const wget = (url: string): string => `timeout 2 wget -qO- ${url}`

/** Waits until every kind of traffic reaches the tasks on all three hosts, from every host. */
async function untilTrafficFlows(): Promise<void> {
  const checks = lab.hosts.flatMap(host => [
    ...['plain-web', 'secret-web'].map(name => ({
      what: `${name} from ${host.name}`,
      run: () => inTask(host, name, responders(wget(name))),
    })),
    {
      what: `the published port of ${host.name}`,
      run: () => sh(lab.client, responders(`curl -sm 2 ${host.address}:8080 || true`)),
    },
    {
      what: `the proxy of ${host.name}, from its own task`,
      run: () =>
        inTask(host, 'plain-web', responders(wget(`--header 'Host: secret.test' ${host.address}`))),
    },
  ])
  await Promise.all(
    checks.map(({ what, run }) =>
      until(
        async () => (await run()).trim() === 'h1 h2 h3',
        15_000,
        async () => `${what}: only "${(await run()).trim()}" responded`,
      ),
    ),
  )
}

async function netDoctor(): Promise<string> {
  const { code, stderr } = await cluster.skein(ufw, 'net', 'doctor')
  return code === 0 ? 'healthy' : stderr
}

async function hostDoctor(host: Host): Promise<string> {
  const env = { SKEIN_DATA_DIR: `${host.dir}/skein` }
  const { stdout } = await host.exec(cluster.command('doctor'), { env })
  return (stdout.match(/^\w+ +firewall .*\n( +next: .*\n)?/gm) ?? []).join('')
}

t.test('names, published ports and encrypted networks work', async t => {
  await untilTrafficFlows()
  t.equal(await netDoctor(), 'healthy')
  t.match(await Promise.all(lab.hosts.map(hostDoctor)), [
    /^ok +firewall +ufw: .*\n$/,
    /^ok +firewall +firewalld: .*\n$/,
    /^ok +firewall +nftables table inet filter: .*\n$/,
  ])
  const id = (await nftables.docker('ps', '-qf', 'name=plain-web')).trim()
  const format = '{{range .NetworkSettings.Networks}}{{.GlobalIPv6Address}}{{end}}'
  const ipv6 = (await nftables.docker('inspect', '-f', format, id)).trim()
  for (const host of [ufw, firewalld])
    t.equal(await inTask(host, 'plain-web', wget(`http://[${ipv6}]/`)), 'h3\n', 'IPv6')
})

t.test('everything else stays closed', async t => {
  const metrics = (address: string): string => `${wget(`${address}:9477/healthz`)} && echo open`
  const gateway = `$(awk '/^nameserver/ { n++; if (n == 2) print $2 }' /etc/resolv.conf)`
  const outputs = await Promise.all([
    ...lab.hosts.map(host => sh(lab.client, `curl -sm 2 ${host.address}:9477/healthz || true`)),
    ...[ufw, nftables].map(host => inTask(host, 'plain-web', metrics(host.address))),
    ...lab.hosts.map(host => inTask(host, 'secret-web', metrics(gateway))),
  ])
  t.equal(outputs.join(''), '', "the hosts' other ports")
  const port8081 = (host: Host): Promise<string> =>
    sh(lab.client, `curl -sm 2 ${host.address}:8081 || true`)
  t.equal(await port8081(nftables), '', "a user's rule still restricts a published port")
})

t.test('VXLAN packets from outside the cluster are dropped, although the port is open', async t => {
  const counter = (port: number): string =>
    `ip saddr ${lab.client.address} udp dport ${port} counter`
  const chain = `type filter hook prerouting priority filter; ${counter(4790)}; ${counter(4792)};`
  await sh(ufw, `nft 'table ip seen { chain c { ${chain} }; }'`)
  const send = `for port in 4790 4792; do echo > /dev/udp/${ufw.address}/$port; done`
  await lab.client.exec(['bash', '-c', send])
  const seen = await sh(ufw, 'nft list table ip seen; nft delete table ip seen')
  t.match(seen, /4790 counter packets 0 [^]*4792 counter packets 1 /)
})

t.test('traffic flows after each firewall is reloaded', async t => {
  await Promise.all([
    sh(ufw, 'ufw reload'),
    sh(firewalld, 'firewall-cmd --reload'),
    reloadNftables(),
  ])
  await t.resolves(untilTrafficFlows())
})

t.test('the doctors name a closed port and flushed NAT rules', async t => {
  await sh(ufw, 'ufw delete allow Skein; ufw allow 2377/tcp')
  await sh(nftables, 'nft flush ruleset')
  await reloadNftables()
  await until(
    async () => (await sh(nftables, 'nft list ruleset')).includes('skein-host-ports'),
    10_000,
    () => 'the rules were not restored',
  )
  const [net, first, third] = await Promise.all([
    netDoctor(),
    hostDoctor(ufw),
    hostDoctor(nftables),
  ])
  t.match(net, /h1: ufw blocks 4790\/udp[^]*on h1: ufw allow Skein/)
  t.match(net, /h3: Docker Engine's NAT rules are missing[^]*systemctl restart docker/)
  t.match(first, /^fault +firewall +ufw blocks 2378\/tcp, 4790\/udp, 51840\/udp.*\n.*allow Skein/)
  t.match(third, /^fault +firewall +Docker Engine's NAT rules are missing/)
  const id = (await nftables.docker('ps', '-qf', 'name=secret-web')).trim()
  const format = '{{.NetworkSettings.Networks.secret.IPAddress}}'
  const request = wget((await nftables.docker('inspect', '-f', format, id)).trim())
  t.equal(await inTask(nftables, 'secret-web', request), 'h3\n')
  t.equal(await inTask(nftables, 'plain-web', request), '', 'networks stay isolated')
  const status = async (): Promise<string> => (await cluster.skein(ufw, 'status')).stdout
  await until(async () => /h3 .*NAT rules/.test(await status()), 40_000, status)
  t.notMatch(await status(), /h[12] .*NAT rules/)
})

t.test('a node that leaves removes its rules', async t => {
  const listings = [
    [
      firewalld,
      'firewall-cmd --permanent --zone=trusted --list-all; firewall-cmd --zone=trusted --list-all',
    ],
    [nftables, 'nft list table inet filter'],
    [ufw, 'iptables -S; ip6tables -S; iptables -t raw -S'],
  ] as const
  const ours = /skein-|ovb\+|ovwg0|0x4f54/
  for (const [host, listing] of listings) {
    t.match(await sh(host, listing), ours)
    await cluster.run(host, 'swarm', 'leave', '--force')
    t.notMatch(await sh(host, listing), ours)
  }
})
