// Goal: peers reach a container with a published port at whichever address it advertises.
// Method: try the ingress address from each kind of peer on two engine versions. Then run
// SeaweedFS, whose servers advertise the address of their first interface.
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { condaPackage } from '../../lab/conda.ts'
import type { Host } from '../../lab/host.ts'
import { runOk } from '../../lab/run.ts'
import { type Cluster, until } from '../../support/cluster.ts'
import { clusterFor } from '../../support/e2e.ts'
import { containerOn, INGRESS, type LabContainer, succeeded } from '../isolation/containers.ts'

const LIMIT = { timeout: 400_000 }
t.setTimeout(LIMIT.timeout)

const IMAGE = 'skein/tools:1'
const service = (node: string, networks: string, port?: number): string => `
    image: ${IMAGE}
    command: [web]
    stop_signal: SIGKILL
    networks: [${networks}]
    ports: [${port === undefined ? '' : `"${port}:80"`}]
    deploy: { placement: { constraints: [node.hostname==${node}] } }`

const PEERS = `services:
  server: ${service('h1', 'front, rear, sealed', 8001)}
  published: ${service('h2', 'front', 8002)}
  plain: ${service('h3', 'apart, rear')}
  inner: ${service('h2', 'sealed')}
  stranger: ${service('h1', 'apart', 8003)}
networks:
  apart:
  front: { attachable: true }
  rear:
  sealed: { internal: true }
`

const SEAWEEDFS = `services:
  master:
    image: seaweedfs
    command: master -ip=master -ip.bind=0.0.0.0 -mdir=/data -volumeSizeLimitMB=16
    ports: ["9333:9333", "19333:19333"]
    volumes: [master:/data]
  volume:
    image: seaweedfs
    command: volume -master=master:9333 -ip.bind=0.0.0.0 -port=8080 -dir=/data -preStopSeconds=0
    ports: ["8080:8080", "18080:18080"]
    volumes: [volume:/data]
    depends_on: [master]
  filer:
    image: seaweedfs
    command: filer -master=master:9333 -ip.bind=0.0.0.0
    ports: ["8888:8888", "18888:18888"]
    volumes: [filer:/data]
    depends_on: [master, volume]
volumes: { master: {}, volume: {}, filer: {} }
`

t.test('advertised addresses', LIMIT, async t => {
  const cluster = await clusterFor(t, 'advertised', { managers: 1, engine: ['20', '28'] })
  await t.test('peers reach the ingress address', { ...LIMIT }, t => ingressAddress(t, cluster))
  await t.test('SeaweedFS stores files across a drain', { ...LIMIT }, t => seaweedFs(t, cluster))
})

async function deploy(cluster: Cluster, name: string, compose: string): Promise<void> {
  const [h1, file] = [cluster.firstHost(), `/srv/${name}/compose.yaml`]
  h1.disk.write(file, compose)
  await cluster.run(h1, 'stack', 'deploy', '-c', h1.disk.locate(file), name)
}

async function ingressAddress(t: Test, cluster: Cluster): Promise<void> {
  const [h1, h2, h3] = cluster.lab.hosts as [Host, Host, Host]
  await deploy(cluster, 'app', PEERS)
  const docker = (...args: string[]): Promise<string> =>
    runOk(h1.command(['docker', '-H', 'unix:///run/skein/skein.sock', ...args]))
  const run = async (name: string, ...flags: string[]): Promise<LabContainer> => {
    const common = ['-d', '--name', name, '-e', 'constraint:node==h2', '--stop-signal', 'SIGKILL']
    await docker('run', ...common, ...flags, IMAGE, 'web')
    return containerOn(h2, name)
  }
  const [server, published, plain, inner, stranger, solo, bridged, neighbour] = await Promise.all([
    containerOn(h1, 'app_server'),
    containerOn(h2, 'app_published'),
    containerOn(h3, 'app_plain'),
    containerOn(h2, 'app_inner'),
    containerOn(h1, 'app_stranger'),
    run('solo', '--network', 'app_front', '-p', '8004:80'),
    run('bridged', '-p', '8005:80'),
    run('neighbour'),
  ])
  const ingressOf = (container: LabContainer): string => container.on(INGRESS).IPAddress
  const connects = async (title: string, from: LabContainer, to: LabContainer, network: string) => {
    const target = `${ingressOf(to)}/cgi-bin/whoami`
    if (!t.ok(await from.untilReaches(target).catch(() => false), title)) return
    const response = await from.sh(`curl -s --noproxy '*' ${target}`)
    t.match(response, from.on(network).IPAddress, `from its address on ${network}`)
  }
  await Promise.all([
    connects('a task with a port', published, server, 'app_front'),
    connects('in the other direction', server, published, 'app_front'),
    connects('a task whose default route is on another network', plain, server, 'app_rear'),
    connects('a task without a default route', inner, server, 'app_sealed'),
    connects('a standalone container', solo, server, 'app_front'),
    connects('a task reaches a container that started later', server, solo, 'app_front'),
    connects('a container on the default bridge', neighbour, bridged, 'bridge'),
  ])
  const whoami = `${server.on('app_front').IPAddress}/cgi-bin/whoami`
  t.match(
    await published.sh(`curl -s -m 5 --noproxy '*' --interface ${ingressOf(published)} ${whoami}`),
    published.on('app_front').IPAddress,
    'a client that is bound to its ingress address is seen at its address on the network',
  )
  const attempts = {
    'same node': stranger.reaches(ingressOf(server)),
    'other node': stranger.reaches(ingressOf(published)),
    'a peer of a peer': plain.reaches(ingressOf(published)),
    'from an internal network': inner.reaches(ingressOf(published)),
    'from the default bridge': neighbour.reaches(ingressOf(solo)),
  }
  t.strictSame(await succeeded(attempts), [], 'without a shared network, the address is closed')

  await h2.docker('restart', solo.id)
  const restarted = await containerOn(h2, 'solo')
  await Promise.all([
    connects('a container that the engine has restarted', restarted, server, 'app_front'),
    connects('and its peer', server, restarted, 'app_front'),
  ])
  const { client } = cluster.lab
  const viaMesh = ['curl', '-s', '--noproxy', '*', `${h3.address}:8002/cgi-bin/whoami`]
  t.match((await client.exec(viaMesh)).stdout, client.address, 'a port keeps the client address')
  t.match(await cluster.skein(h1, 'net', 'doctor'), { code: 0 })
  await docker('rm', '-f', 'solo', 'bridged', 'neighbour')
  await cluster.run(h1, 'stack', 'rm', 'app')
}

/** Gives every host an image with the layout of the public one. */
async function loadSeaweedFs(t: Test, { lab }: Cluster): Promise<void> {
  const bin = join(await condaPackage('seaweedfs', line => t.comment(line)), 'bin')
  const [first, ...others] = lab.hosts as [Host, ...Host[]]
  const config = `-c 'ENTRYPOINT ["/weed"]' -c 'VOLUME /data' -c 'WORKDIR /data'`
  first.disk.mkdir('/srv/root/tmp')
  // The program needs no library, but is started by the dynamic loader.
  const files = `-C / lib*/ld-linux* -C ${bin} weed -C /srv/root tmp`
  const script = `cd /; tar -ch ${files} | docker import ${config} - seaweedfs`
  await runOk(first.command(['sh', '-ec', script]))
  const archive = join(t.testdir(), 'seaweedfs.tar')
  await first.docker('save', '-o', archive, 'seaweedfs')
  await Promise.all(others.map(host => host.docker('load', '-i', archive)))
}

async function seaweedFs(t: Test, cluster: Cluster): Promise<void> {
  const h1 = cluster.firstHost()
  await loadSeaweedFs(t, cluster)
  await deploy(cluster, 'weed', SEAWEEDFS)
  const nodeOf = async (name: string): Promise<string> =>
    (await cluster.running(h1, `weed_${name}`))[0]?.node ?? ''
  const nodes = await Promise.all(['master', 'volume', 'filer'].map(nodeOf))
  t.equal(new Set(nodes).size, 3, 'each server has its own host')

  // A small file could be stored in the filer's own database.
  const content = (name: string): string => name.repeat(10_000)
  const filer = async (name: string, ...flags: string[]): Promise<string> => {
    const argv = ['curl', '-fsS', '--noproxy', '*', '-m', '5', ...flags]
    let problem = ''
    const attempt = async () => {
      const result = await cluster.lab.client.exec([...argv, `${h1.address}:8888/files/${name}`])
      problem = result.stderr
      return result.code === 0 && result
    }
    return (await until(attempt, 30_000, () => `${name}: ${problem}`)).stdout
  }
  const store = (name: string) => filer(name, '-F', `file=${content(name)};filename=${name}`)
  const isIntact = async (name: string) => (await filer(name)) === content(name)

  await store('before')
  t.ok(await isIntact('before'), 'stores and reads a file')
  const drained = await nodeOf('volume')
  await cluster.run(h1, 'node', 'drain', '--move-data', drained)
  t.not(await nodeOf('volume'), drained, 'the volume server has moved')
  t.ok(await isIntact('before'), 'reads the file after the drain')
  await store('after')
  t.ok(await isIntact('after'), 'stores and reads another file')
}
