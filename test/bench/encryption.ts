// Measures the throughput between two hosts of a cluster with default settings, which encrypts, and
// of one that was created with --encrypt-networks=false. The hosts share one kernel and its cores.
import type { ChildProcess } from 'node:child_process'
import { testedEngines } from '../lab/engine-build.ts'
import { ensurePackages } from '../lab/install.ts'
import { type Host, Lab } from '../lab/lab.ts'
import { Cluster, until } from '../support/cluster.ts'
import { container, into, type Path } from './network/paths.ts'
import { serveStreams, type Stream, stream } from './network/streams.ts'
import type { Benchmark, Row } from './report.ts'
import { COMMAND, IMAGE } from './system.ts'

const LAB = 'encryption-bench'
const NETWORK = 'bench'
const PORT = 5201
const STREAM_S = 5

type Streams = Readonly<Record<'task' | 'mesh', readonly Stream[]>>

export const encryptionBenchmark: Benchmark = async ({ rounds, log }) => {
  await ensurePackages(['iperf3', 'wireguard-tools', 'wireguard-go'])
  // A cluster has one ingress network, so the two settings cannot be measured in the same lab.
  const encrypted = await measure(true, rounds, log)
  const plain = await measure(false, rounds, log)
  const rows = (what: string, path: keyof Streams): Row[] => {
    const of = (figure: 'gbits' | 'cpuMs'): Pick<Row, 'skein' | 'peer'> => ({
      skein: encrypted[path].map(each => each[figure]),
      peer: plain[path].map(each => each[figure]),
    })
    return [
      { what: `${what}, beside unencrypted`, unit: 'Gbit/s', ...of('gbits') },
      { what: '  CPU time', unit: 'ms/Gbit', ...of('cpuMs') },
    ]
  }
  return [
    ...rows('stream, task to task', 'task'),
    ...rows('stream, published port of a host without a task', 'mesh'),
  ]
}

async function measure(
  encrypted: boolean,
  rounds: number,
  log: (line: string) => void,
): Promise<Streams> {
  await (await Lab.attach(LAB).catch(() => undefined))?.down()
  const lab = await Lab.up({ hosts: 2, name: LAB, engine: testedEngines(), subnet: '10.81.77' })
  const servers: ChildProcess[] = []
  try {
    const [h1, h2] = lab.hosts as [Host, Host]
    const cluster = await Cluster.up(lab, { managers: 1, encrypted })
    await cluster.run(h1, 'network', 'create', NETWORK)
    const start = async (name: string, host: Host, ...flags: string[]) => {
      const place = ['--network', NETWORK, '--constraint', `node.hostname==${host.name}`]
      const words = ['--name', name, ...place, ...flags, IMAGE, ...COMMAND]
      await cluster.run(h1, 'service', 'create', ...words)
      return container(host, `io.skein.service.name=${name}`, NETWORK)
    }
    const client = await start('client', h1)
    const server = await start('server', h2, '--publish', `${PORT}:${PORT}`)
    servers.push(...(await serveStreams([{ enter: into(server), port: PORT }])))
    const { stdout: tunnel } = await h1.exec(['ip', '-d', 'link', 'show', 'ovwg0'])
    if (encrypted) log(`WireGuard: ${/\btun\b/.test(tunnel) ? 'wireguard-go' : 'kernel'}`)
    const streams = async (path: Path): Promise<Stream[]> => {
      await until(
        () => stream(path, 1),
        10_000,
        () => `no stream reached the server on the path "${path.name}"`,
      )
      const made: Stream[] = []
      while (made.length < rounds) made.push(await stream(path, STREAM_S))
      return made
    }
    const outside = lab.client.command([])
    return {
      task: await streams({
        name: 'task',
        enter: into(client),
        address: server.address,
        port: PORT,
      }),
      mesh: await streams({ name: 'mesh', enter: outside, address: h1.address, port: PORT }),
    }
  } finally {
    for (const server of servers) server.kill()
    await lab.down()
  }
}
