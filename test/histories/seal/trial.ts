// Deploys a project, clones it, and deploys the same file to the copy from the same directory.
import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { findPath } from '../../../cli/find-path.ts'
import { messageOf } from '../../../runtime/errors.ts'
import type { DeclaredObject, Stack } from '../../../services/compose/stack.ts'
import { skeinStack } from '../../compose/skein-model.ts'
import { SECOND } from '../../manager/world.ts'
import { clone, COPY } from '../clone-fixture.ts'
import { SimulatedCluster, STACK } from '../cluster.ts'
import { writeFile } from '../corpus.ts'
import { createExternal, nodesFor } from '../replay.ts'
import { mountedVolumes, sharing } from './sharing.ts'

const START_MS = 8 * SECOND

export const TRIAL_FAILURES = ['shares', 'loses-data', 'deploy-rejected'] as const
export const TRIAL_VERDICTS = [
  'sealed',
  'sealed-without',
  'rejected',
  'not-cloned',
  'not-deployed',
  ...TRIAL_FAILURES,
] as const

export interface Trial {
  readonly verdict: (typeof TRIAL_VERDICTS)[number]
  readonly why: readonly string[]
}

/** @param files Compose files, relative to `repository`, which is copied */
export async function runTrial(repository: string, ...files: readonly string[]): Promise<Trial> {
  const project = { files: files.map(file => join(repository, file)), env: { HOME: '/home/user' } }
  const find: typeof findPath = path => (path.startsWith(repository) ? findPath(path) : undefined)
  const stack = await skeinStack(project, find).catch(messageOf)
  if (typeof stack === 'string') return { verdict: 'not-deployed', why: stack.split('\n') }
  const needs = needsOf(stack)
  const nodes = nodesFor([needs])
  const cluster = await SimulatedCluster.start({ nodes, parentDirectory: '/var/tmp' })
  try {
    cpSync(repository, cluster.project, { recursive: true })
    await cluster.during(createExternal(cluster, needs)).catch(() => undefined)
    const overrides = join(cluster.root, 'images.yml')
    writeFile(overrides, withoutBuilds(stack))
    const paths = [...files.map(file => join(cluster.project, file)), overrides]
    return await judge(
      cluster,
      paths.flatMap(path => ['-f', path]),
    )
  } finally {
    await cluster.close()
  }
}

async function judge(cluster: SimulatedCluster, files: readonly string[]): Promise<Trial> {
  const deploy = async (name: string): Promise<readonly string[]> => {
    const { exit, output } = await cluster.skein('deploy', '--detach', '--name', name, ...files)
    if (exit === 0) await cluster.run(START_MS)
    return exit === 0 ? [] : errorLines(output)
  }
  const refusal = await deploy(STACK)
  if (refusal.length > 0) return { verdict: 'not-deployed', why: refusal }

  // Leaving out a service can make another one unsealable, if it shares that service's network.
  const why: string[] = []
  const without = new Set<string>()
  for (;;) {
    const { exit, output } = await clone(
      cluster,
      ['--detach', ...[...without].map(key => `--without ${key}`)].join(' '),
    )
    if (exit === 0) break
    why.push(...errorLines(output))
    const before = without.size
    for (const [, key = ''] of output.matchAll(/--without (\S+)/g)) without.add(key)
    if (without.size === before) return { verdict: before > 0 ? 'rejected' : 'not-cloned', why }
  }
  await cluster.run(START_MS)
  const shared = sharing(cluster, STACK, COPY)
  const volumes = mountedVolumes(cluster, COPY)
  const copied = cluster.nodes
    .flatMap(({ disk }) => [...disk.volumes])
    .filter(([name, { isWritten, seeded }]) => volumes.has(name) && isWritten && !seeded.size)

  const rejection = await deploy(COPY)
  const all = [...new Set([...shared, ...sharing(cluster, STACK, COPY)])]
  if (all.length > 0) return { verdict: 'shares', why: all }
  if (rejection.length > 0) return { verdict: 'deploy-rejected', why: rejection }
  const lost = [
    ...[...volumes.difference(mountedVolumes(cluster, COPY))].map(it => `${it} is not mounted`),
    ...copied.flatMap(([name, { seeded }]) => (seeded.size > 0 ? `${name} was overwritten` : [])),
  ]
  if (lost.length > 0) return { verdict: 'loses-data', why: lost }
  return { verdict: without.size > 0 ? 'sealed-without' : 'sealed', why }
}

function errorLines(output: string): readonly string[] {
  const text = output.slice(Math.max(0, output.indexOf('Error: ')))
  return text.split('\n').filter(line => line !== '' && !line.startsWith('Warning'))
}

function needsOf({ services, volumes, networks, secrets, configs }: Stack) {
  const names = (all: ReadonlyMap<string, DeclaredObject<unknown>>): string[] =>
    [...all.values()].flatMap(({ name, external }) => (external ? name : []))
  const drivers = [...volumes.values()].flatMap(it => (!it.external && it.spec.driver) || [])
  return {
    constraints: [...services.values()].flatMap(({ task }) => task?.placement?.constraints ?? []),
    volumeDrivers: drivers.filter(driver => driver !== 'local'),
    external: {
      volumes: names(volumes),
      networks: names(networks),
      secrets: names(secrets),
      configs: names(configs),
    },
  }
}

function withoutBuilds({ builds }: Stack): string {
  const lines = builds.map(
    ({ service }) => `  ${service}: { build: !reset null, pull_policy: !reset null, image: built }`,
  )
  return lines.length > 0 ? `services:\n${lines.join('\n')}\n` : 'services: {}\n'
}
