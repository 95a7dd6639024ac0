// The subnets and ports that a team cannot take, and ordinary settings that it can use.
import type { Test } from 'tap'
import { until } from '../../support/cluster.ts'
import type { World } from './world.ts'

const APP = 'image: "skein/tools:1", stop_signal: SIGKILL'
const words = (line: string): string[] => line.split(' ')
const publishing = (port: number): string[] =>
  words(`service create -d --name shop_port --stop-signal SIGKILL -p ${port}:80 skein/tools:1 web`)

export async function subnets(t: Test, { cluster, shop, admin }: World): Promise<void> {
  const create = (subnet: string) => words(`network create --subnet ${subnet} shop_lan`)
  const denied = await shop.deploy(`
services: { web: { ${APP}, command: web, networks: [lan] } }
networks: { lan: { ipam: { config: [{ subnet: 198.51.100.0/24 }] } } }`)
  t.match(denied.stderr, 'outside the allowed ranges')
  t.match((await cluster.skein(cluster.firstHost(), ...create('127.0.0.0/24'))).stderr, 'loopback')

  await admin(...words('swarm update --allowed-subnet-add 198.51.100.0/24'))
  t.match(await admin('info'), '198.51.100.0/24')
  t.has(await shop.skein(...create('198.51.100.0/25')), { code: 0 })
  await admin(...words('swarm update --subnet-quota 1'))
  t.match((await shop.skein('network', 'create', 'shop_more')).stderr, '(limit 1)')
  await admin('network', 'rm', 'shop_lan')
  await admin(...words('swarm update --subnet-quota 0 --allowed-subnet-rm 198.51.100.0/24'))
}

export async function ordinarySettings(t: Test, { cluster, shop, admin }: World): Promise<void> {
  const deployed = await shop.deploy(`
services:
  sidecar:
    image: skein/tools:1
    stop_signal: SIGKILL
    command: sleep 1000
    network_mode: service:web
    volumes: [/etc/localtime:/etc/localtime:ro, /etc/timezone:/etc/timezone:ro]
    healthcheck:
      test: grep -q /etc/localtime /proc/mounts && wget -qO- 127.0.0.1/cgi-bin/whoami
      interval: 500ms
      retries: 100
  web: { ${APP}, command: web }`)
  t.equal(deployed.code, 0, 'the sidecar has the time zone and reaches web on loopback', deployed)
  await admin('stack', 'rm', 'shop')

  const docker = async (method: string, path: string, body?: object): Promise<string> => {
    const url = `https://${cluster.firstHost().address}:2443/containers/${path}`
    const curl = words(`curl -sk -m 90 -X ${method} --oauth2-bearer ${shop.token} ${url}`)
    const data = body ? ['--json', JSON.stringify(body)] : []
    return (await cluster.lab.client.exec([...curl, ...data], { timeoutMs: 100_000 })).stdout
  }
  const run = async (HostConfig: object): Promise<string> => {
    const body = { Image: 'skein/tools:1', Cmd: ['sleep', '1000'], HostConfig }
    const { Id, message } = JSON.parse(await docker('POST', 'create', body))
    t.equal(message ?? (await docker('POST', `${Id}/start`)), '', 'a standalone container starts')
    return Id
  }
  const first = await run({ Binds: ['/etc/localtime:/etc/localtime:ro'] })
  const second = await run({ NetworkMode: `container:${first}` })
  for (const id of [second, first]) await docker('DELETE', `${id}?force=1`)
}

export async function reservedPorts(t: Test, { cluster, shop, admin }: World): Promise<void> {
  const reasons = { 2443: '--api-listen', 2378: '--volume-listen', 22: 'SSH', 443: 'use a route' }
  for (const [port, reason] of Object.entries(reasons))
    t.match((await shop.skein(...publishing(Number(port)))).stderr, reason)

  // While the console is off, a service can get its port, as it could in earlier releases.
  const manager = cluster.firstHost()
  await cluster.stopDaemon(manager)
  await cluster.startDaemon(manager, ['--api-listen', 'off'])
  const succeeds = (what: string, run: () => Promise<{ readonly code: number | null }>) =>
    until(
      async () => (await run()).code === 0,
      90_000,
      () => `${what} keeps failing`,
    )
  await succeeds('publishing', () => cluster.skein(manager, ...publishing(2443)))
  const curl = words(`curl -fsm 5 http://${manager.address}:2443/cgi-bin/whoami`)
  await succeeds('the published port', () => cluster.lab.client.exec(curl))
  await cluster.stopDaemon(manager)
  await cluster.startDaemon(manager)
  await t.resolves(succeeds('the HTTPS API', () => shop.skein('service', 'ls')))
  await admin('service', 'rm', 'shop_port')
}
