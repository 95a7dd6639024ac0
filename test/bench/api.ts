// Compares the cluster-wide Docker API with a single engine's API. Measures listing across all
// nodes, exec and copy on another node, and CLI startup time.
import { execFile } from 'node:child_process'
import { request } from 'node:http'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { testedEngines } from '../lab/engine-build.ts'
import { type Host, Lab } from '../lab/lab.ts'
import { Cluster } from '../support/cluster.ts'
import { type Benchmark, median, type Row } from './report.ts'
import { costVsPeer, MARGIN, rateVsPeer } from './targets.ts'

const LAB = 'skein-api'
const IMAGE = 'skein/tools:1'
const CONTAINERS = 300
const FILE_MB = 64
const EXECS = 20
const COMMANDS = 3
const LISTS = 9
const STARTS = 10
const MB = 1_000_000
const SKEIN = join(import.meta.dirname, '../../deploy/skein')

export const apiBenchmark: Benchmark = async ({ rounds, log }) => {
  await (await Lab.attach(LAB).catch(() => undefined))?.down()
  const lab = await Lab.up({ hosts: 3, name: LAB, engine: testedEngines(), log })
  try {
    const cluster = await Cluster.up(lab)
    const [asked, , far] = lab.hosts
    if (!asked || !far) throw new Error('the lab has too few hosts')
    const sockets = `/proc/${cluster.daemonPid(asked)}/root/run/skein`
    const skein = `${sockets}/skein.sock`
    log(`${CONTAINERS} containers`)
    await Promise.all(lab.hosts.map(host => fill(host, CONTAINERS / lab.hosts.length)))
    const box = await boxOn(skein, far)
    // The first command that calls a daemon stores the bytecode that later commands start from.
    await promisify(execFile)(SKEIN, ['--host', `unix://${sockets}/control.sock`, 'node', 'ls'])
    const [typed, ps, alone, exec, copied, logged, started] = Array.from({ length: 7 }, pair)
    for (let round = 1; round <= rounds; round++) {
      log(`round ${round} of ${rounds}`)
      const { tookMs, aloneMs, togetherMs } = await listMs(skein, lab.hosts)
      alone?.peer.push(aloneMs)
      ps?.peer.push(togetherMs)
      for (const row of [alone, ps]) row?.skein.push(tookMs)
      const commands: number[] = []
      for (const host of lab.hosts) commands.push(await psMs(host.dockerSocket))
      typed?.peer.push(Math.max(...commands))
      typed?.skein.push(await psMs(skein))
      exec?.peer.push(await execMs(far.dockerSocket, box))
      exec?.skein.push(await execMs(skein, box))
      const file = `/containers/${box}/archive?path=/tmp/file`
      copied?.peer.push(await mbPerSecond(far.dockerSocket, file))
      copied?.skein.push(await mbPerSecond(skein, file))
      const lines = `/containers/${box}/logs?stdout=1`
      logged?.peer.push(await mbPerSecond(far.dockerSocket, lines))
      logged?.skein.push(await mbPerSecond(skein, lines))
      started?.skein.push(await startSeconds(SKEIN, ['--help']))
      started?.peer.push(await startSeconds(process.execPath, ['-e', '0']))
    }
    return rows({ typed, ps, alone, exec, copied, logged, started })
  } finally {
    await lab.down()
  }
}

interface Pair {
  readonly skein: number[]
  readonly peer: number[]
}
const pair = (): Pair => ({ skein: [], peer: [] })

function rows(of: Readonly<Record<string, Pair | undefined>>): readonly Row[] {
  const row = (what: string, key: string, unit: Row['unit'], target: Row['target']): Row => ({
    what,
    unit,
    ...(of[key] ?? pair()),
    ...(target && { target }),
  })
  return [
    row(
      `docker ps -a, 3 nodes with ${CONTAINERS} containers : at the slowest engine`,
      'typed',
      'ms',
      costVsPeer(1.7),
    ),
    // This row measures the whole command as a user runs it. The lab's engines share this machine's
    // cores, so three engines that respond concurrently slow each other down.
    row('  its request alone : slowest engine, asked alone', 'alone', 'ms', undefined),
    row('  the same : slowest of the engines asked together', 'ps', 'ms', undefined),
    row('docker exec on another node : on its engine', 'exec', 'ms', costVsPeer(1.23)),
    row('docker cp from another node, MB a second', 'copied', 'MB', rateVsPeer(0.14)),
    row('docker logs from another node, MB a second', 'logged', 'MB', rateVsPeer(0.63)),
    row(
      'skein --help : a Node program that does nothing',
      'started',
      's',
      costVsPeer(2.39, MARGIN.inTurns),
    ),
  ]
}

/** Creates containers directly on the engine, without starting them. */
async function fill(host: Host, count: number): Promise<void> {
  for (let i = 0; i < count; i++)
    await post(host.dockerSocket, '/containers/create', { Image: IMAGE, Cmd: ['true'] })
}

/** Creates a container on a host through the cluster API, with a large file and a large log. */
async function boxOn(skein: string, host: Host): Promise<string> {
  const script = `head -c ${FILE_MB * MB} /dev/zero > /tmp/file; yes ${'x'.repeat(200)} | head -c ${(FILE_MB / 4) * MB}; echo done; sleep 100000`
  const { Id: id } = JSON.parse(
    await post(skein, '/containers/create?name=box', {
      Image: IMAGE,
      Cmd: ['sh', '-c', script],
      Env: [`constraint:node==${host.name}`],
    }),
  ) as { Id: string }
  await post(skein, `/containers/${id}/start`)
  for (;;) {
    const last = await get(host.dockerSocket, `/containers/${id}/logs?stdout=1&tail=1`)
    if (last.includes('done')) return id
    await new Promise(resume => setTimeout(resume, 200))
  }
}

/** Returns the median time to list containers, for the cluster and for the slowest engine. */
async function listMs(
  skein: string,
  hosts: readonly Host[],
): Promise<{ tookMs: number; aloneMs: number; togetherMs: number }> {
  const listed = (socket: string): Promise<number> =>
    msOf(() => get(socket, '/containers/json?all=1'))
  const [took, alone, together]: [number[], number[], number[]] = [[], [], []]
  for (let i = 0; i < LISTS; i++) {
    const each: number[] = []
    for (const host of hosts) each.push(await listed(host.dockerSocket))
    alone.push(Math.max(...each))
    // Query all hosts concurrently, as the cluster does, because they share this machine's cores.
    const all = await Promise.all(hosts.map(host => listed(host.dockerSocket)))
    together.push(Math.max(...all))
    took.push(await listed(skein))
  }
  return { tookMs: median(took), aloneMs: median(alone), togetherMs: median(together) }
}

/** Returns the median run time of the `docker ps` command. */
async function psMs(socket: string): Promise<number> {
  const times: number[] = []
  for (let i = 0; i < COMMANDS; i++)
    times.push(
      await msOf(() => promisify(execFile)('docker', ['-H', `unix://${socket}`, 'ps', '-a'])),
    )
  return median(times)
}

/** Returns the median duration of an exec, from its creation to the end of its output. */
async function execMs(socket: string, container: string): Promise<number> {
  const times: number[] = []
  for (let i = 0; i < EXECS; i++)
    times.push(
      await msOf(async () => {
        const body = { Cmd: ['true'], AttachStdout: true }
        const made = await post(socket, `/containers/${container}/exec`, body)
        const { Id: id } = JSON.parse(made) as { Id: string }
        await post(socket, `/exec/${id}/start`, { Detach: false, Tty: false })
      }),
    )
  return median(times)
}

async function mbPerSecond(socket: string, path: string): Promise<number> {
  let bytes = 0
  const ms = await msOf(async () => {
    bytes = await sizeOf(socket, path)
  })
  return bytes / MB / (ms / 1_000)
}

/** Returns the median time from a program's start to its exit. */
async function startSeconds(program: string, args: readonly string[]): Promise<number> {
  const times: number[] = []
  for (let i = 0; i < STARTS; i++) times.push(await msOf(() => promisify(execFile)(program, args)))
  return median(times) / 1_000
}

async function msOf(work: () => Promise<unknown>): Promise<number> {
  const sinceMs = performance.now()
  await work()
  return performance.now() - sinceMs
}

const get = (socket: string, path: string): Promise<string> => ask(socket, 'GET', path)
const post = (socket: string, path: string, body?: object): Promise<string> =>
  ask(socket, 'POST', path, body)

function sizeOf(socketPath: string, path: string): Promise<number> {
  return new Promise((resolve, reject) => {
    const sent = request({ socketPath, path }, response => {
      let size = 0
      response.on('data', (chunk: Buffer) => (size += chunk.length))
      response.on('end', () => resolve(size))
    })
    sent.on('error', reject)
    sent.end()
  })
}

function ask(socketPath: string, method: string, path: string, body?: object): Promise<string> {
  const text = body && JSON.stringify(body)
  return new Promise((resolve, reject) => {
    const headers = text ? { 'content-type': 'application/json' } : {}
    const sent = request({ socketPath, method, path, headers }, response => {
      const chunks: Buffer[] = []
      response.on('data', (chunk: Buffer) => chunks.push(chunk))
      response.on('end', () => {
        const answer = Buffer.concat(chunks).toString('utf8')
        if ((response.statusCode ?? 500) < 400) resolve(answer)
        else reject(new Error(`${method} ${path}: ${response.statusCode} ${answer}`))
      })
    })
    sent.on('error', reject)
    sent.end(text)
  })
}
