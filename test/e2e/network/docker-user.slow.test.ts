// Goal: the user's rules in DOCKER-USER decide who reaches a published port, in every publish mode,
// and they do not disturb traffic inside the cluster.
// Method: two hosts with the oldest and the default engine. Apply the rules that Docker's manual
// and ufw-docker recommend, and connect from a client that also has a public address.
import t from 'tap'
import { installFirewalls, runScript as sh } from '../../lab/firewalls.ts'
import type { Host } from '../../lab/lab.ts'
import { until } from '../../support/cluster.ts'
import { clusterFor } from '../../support/e2e.ts'

const IMAGE = 'skein/tools:1'
const SERVER = ['sh', '-c', 'mkdir /www; hostname > /www/index.html; exec httpd -f -p 80 -h /www']
/** A documentation address, which the client has in addition to its private one. */
const PUBLIC = '203.0.113.9'
const PORTS = { mesh: 8080, local: 8081, host: 8082, container: 8083, engine: 8084 }
const PRIVATE_RANGES = ['10.0.0.0/8', '172.16.0.0/12', '192.168.0.0/16']
/** Rules with the effect of ufw-docker's: public clients need a `ufw route allow` rule. */
const UFW_DOCKER = [
  '*filter',
  ':ufw-user-forward - [0:0]',
  ':DOCKER-USER - [0:0]',
  '-A DOCKER-USER -j ufw-user-forward',
  '-A DOCKER-USER -m conntrack --ctstate RELATED,ESTABLISHED -j RETURN',
  '-A DOCKER-USER -m conntrack --ctstate INVALID -j DROP',
  ...PRIVATE_RANGES.map(range => `-A DOCKER-USER -s ${range} -j RETURN`),
  ...PRIVATE_RANGES.map(range => `-A DOCKER-USER -d ${range} -m conntrack --ctstate NEW -j DROP`),
  '-A DOCKER-USER -j RETURN',
  'COMMIT',
].join('\n')

const options = { hosts: 2, managers: 1, engine: ['20', '28'] } as const
const cluster = await clusterFor(t, 'docker-user', options)
const { hosts, client } = cluster.lab
const [h1, h2] = hosts as [Host, Host]
const skein = (line: string, ...rest: string[]): Promise<string> =>
  cluster.run(h1, ...line.split(' '), ...rest)
const uplink = async (host: Host): Promise<string> =>
  /^\d+: (\w+)/.exec(await sh(host, `ip -o addr show to ${host.address}`))?.[1] ?? ''

await sh(client, `ip addr add ${PUBLIC}/32 dev ${await uplink(client)}`)
for (const host of hosts) await sh(host, `ip route add ${PUBLIC} via ${client.address}`)
await skein('network create plain')
await skein('network create --opt encrypted secret')
const GLOBAL = 'service create --mode global --stop-signal SIGKILL --hostname {{.Node.Hostname}}'
const inMode = (mode: 'local' | 'host'): string =>
  `--publish published=${PORTS[mode]},target=80,mode=${mode}`
await Promise.all([
  skein(
    `${GLOBAL} --name plain-web --network plain -p ${PORTS.mesh}:80 ${inMode('local')} ${IMAGE}`,
    ...SERVER,
  ),
  skein(`${GLOBAL} --name secret-web --network secret ${inMode('host')} ${IMAGE}`, ...SERVER),
])
for (const host of hosts) {
  const run = `run -d --stop-signal SIGKILL --hostname ${host.name}`
  const placed = `-e constraint:node==${host.name} --network plain`
  const throughSkein = `docker -H unix:///run/skein/skein.sock ${run} ${placed}`
  await sh(h1, `${throughSkein} -p ${host.address}:${PORTS.container}:80 ${IMAGE} "$@"`, ...SERVER)
  await sh(host, `docker ${run} -p ${PORTS.engine}:80 ${IMAGE} "$@"`, ...SERVER)
}

/** Returns a script that prints the hosts that respond to two requests, or `-` for a failure. */
const twice = (get: string): string => `for i in 1 2; do ${get} || echo -; done | sort | xargs`

/** Returns the hosts that respond on each kind of port. */
async function responders(host: Host, source: string): Promise<Record<string, string>> {
  const entries = Object.entries(PORTS).map(async ([kind, port]) => {
    const get = `curl -sm 2 --interface ${source} ${host.address}:${port}`
    return [kind, (await sh(client, twice(get))).trim()]
  })
  return Object.fromEntries(await Promise.all(entries))
}

const everywhere = (text: string): Record<string, string> =>
  Object.fromEntries(Object.keys(PORTS).map(kind => [kind, text]))
const open = ({ name }: Host) => ({ ...everywhere(`${name} ${name}`), mesh: 'h1 h2' })
const CLOSED = everywhere('- -')

async function untilResponds(host: Host, source: string, wanted: object): Promise<void> {
  const seen = async (): Promise<string> => JSON.stringify(await responders(host, source))
  await until(async () => (await seen()) === JSON.stringify(wanted), 30_000, seen)
}

/** Calls each virtual IP and the host's own published port from containers on every host. */
async function insideCluster(): Promise<string[]> {
  const results = new Set<string>()
  for (const host of hosts)
    for (const [name, url] of [
      ['plain-web', 'plain-web'],
      ['secret-web', 'secret-web'],
      ['secret-web', `${host.address}:${PORTS.mesh}`],
    ]) {
      const exec = `docker exec $(docker ps -qf name=${name}) timeout 2 wget -qO- ${url}`
      results.add((await sh(host, twice(exec))).trim())
    }
  return [...results]
}

/** Waits until the agent has put its rules at the start of the chain again. */
async function untilReordered(host: Host): Promise<void> {
  const rules = (): Promise<string> => sh(host, 'iptables -S DOCKER-USER')
  const isDone = async (): Promise<boolean> =>
    /^-N .*\n(.*skein-\d.*\n){4}(?![^]*skein-)/.test(await rules())
  await until(isDone, 30_000, rules)
}

t.test('without rules, every port is open', async t => {
  for (const host of hosts) await t.resolves(untilResponds(host, PUBLIC, open(host)))
})

t.test("the rule of Docker's manual restricts every port to one source", async t => {
  const rule = async (host: Host): Promise<string> =>
    `DOCKER-USER -i ${await uplink(host)} ! -s ${client.address} -j DROP`
  for (const host of hosts) {
    // A firewall that starts before the daemon has its rule in the chain first.
    await cluster.stopDaemon(host)
    await sh(host, `iptables -F DOCKER-USER; iptables -A ${await rule(host)}`)
    await cluster.startDaemon(host)
    await untilReordered(host)
  }
  for (const host of hosts) {
    await untilResponds(host, client.address, open(host))
    t.strictSame(await responders(host, PUBLIC), CLOSED, host.name)
  }
  t.strictSame(await insideCluster(), ['h1 h2'])
  for (const host of hosts) await sh(host, `iptables -D ${await rule(host)}`)
})

t.test("a rule for the containers' port closes it only to the outside", async t => {
  const rule = 'DOCKER-USER -p tcp --dport 80 -j DROP'
  for (const host of hosts) await sh(host, `iptables -I ${rule}`)
  for (const host of hosts) {
    await untilReordered(host)
    t.strictSame(await responders(host, client.address), CLOSED, host.name)
  }
  t.strictSame(await insideCluster(), ['h1 h2'])
  for (const host of hosts) await sh(host, `iptables -D ${rule}`)
})

t.test("ufw-docker's rules decide on the node that the client connects to", async t => {
  for (const host of hosts) {
    await installFirewalls(host)
    const enable = 'echo "$1" >> /etc/ufw/after.rules; ufw allow Skein; ufw --force enable'
    await sh(host, enable, UFW_DOCKER)
  }
  for (const host of hosts) {
    await untilReordered(host)
    await untilResponds(host, client.address, open(host))
    t.strictSame(await responders(host, PUBLIC), CLOSED, host.name)
  }
  t.strictSame(await insideCluster(), ['h1 h2'])
  await sh(h1, 'ufw route allow proto tcp from any to any port 80')
  await untilResponds(h1, PUBLIC, open(h1))
  t.strictSame(await responders(h2, PUBLIC), CLOSED, 'h2 serves the clients of h1, but no others')
})
