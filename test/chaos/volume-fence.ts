// Isolates a node whose task uses an exclusive volume. The task must stop before another node
// starts a task that uses the same volume.
import { existsSync, mkdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Cluster, until } from '../support/cluster.ts'
import { playRounds, type VolumeReport, type VolumeRun } from './volume-data.ts'

/** The managers release the volume one minute after losing contact with the node. */
const ELSEWHERE_MS = 240_000

/**
 * A script that writes the node name and the machine's uptime to a directory that all lab hosts
 * share.
 */
const WRITER =
  'while :; do read up idle < /proc/uptime; echo "$NODE $up" >> /shared/$NAME; sleep 0.1; done'

export function runVolumeFence(run: VolumeRun): Promise<VolumeReport> {
  const begin = (): Promise<void> => Promise.resolve()
  return playRounds(run, begin, (cluster, _random, round) =>
    cutOffWriter(cluster, `fence-${round}`),
  )
}

/**
 * @returns the problems found; empty if the old task and its replacement never wrote at the same
 * time
 */
async function cutOffWriter(cluster: Cluster, name: string): Promise<readonly string[]> {
  const { lab } = cluster
  const via = cluster.firstHost()
  const shared = join(via.dir, 'shared')
  mkdirSync(shared, { recursive: true })
  const volume = `type=volume,source=${name},target=/data,volume-locality=preferred,volume-exclusive`
  const options = ['--name', name, '--env', 'NODE={{.Node.Hostname}}', '--env', `NAME=${name}`]
  const mounts = ['--mount', volume, '--mount', `type=bind,source=${shared},target=/shared`]
  const place = ['--constraint', `node.hostname!=${via.name}`, '--stop-signal', 'SIGKILL']
  const all = [...options, ...mounts, ...place, 'skein/tools:1', 'sh', '-c', WRITER]
  await cluster.run(via, 'service', 'create', ...all)
  const written = (): readonly (readonly [string, number])[] =>
    [...readFileSync(join(shared, name), 'utf8').matchAll(/^(\S+) ([\d.]+)\n/gm)].map(
      ([, node = '', seconds]) => [node, Number(seconds) * 1_000] as const,
    )
  await until(
    async () => existsSync(join(shared, name)) && written().length > 0,
    10_000,
    () => `${name} has not written anything`,
  )
  const [first = ''] = written()[0] ?? []
  await lab.partition(first)
  try {
    const isElsewhere = async (): Promise<boolean> => written().some(([node]) => node !== first)
    await until(isElsewhere, ELSEWHERE_MS, () => `${name} was not rescheduled away from ${first}`)
    await new Promise(resume => setTimeout(resume, 2_000))
  } finally {
    await lab.heal()
  }
  await until(
    () => areReady(cluster),
    ELSEWHERE_MS,
    () => `${first} did not become ready again`,
  )
  const lastMs = Math.max(...written().flatMap(([node, atMs]) => (node === first ? [atMs] : [])))
  const nextMs = Math.min(...written().flatMap(([node, atMs]) => (node === first ? [] : [atMs])))
  await cluster.run(via, 'service', 'rm', name)
  return lastMs < nextMs
    ? []
    : [`${first} kept writing for ${lastMs - nextMs} ms after the replacement task started`]
}

/** Whether the managers are in contact with all nodes. */
export async function areReady(cluster: Cluster): Promise<boolean> {
  const nodes = await cluster.rows(cluster.firstHost(), 'node', 'ls')
  return nodes.every(node => node['Status'] === 'Ready')
}
