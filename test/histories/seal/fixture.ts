import { join } from 'node:path'
import type { Test } from 'tap'
import type { Service, ServiceSpec } from '../../../proto/index.ts'
import type { CommandResult } from '../client.ts'
import { clone, COPY } from '../clone-fixture.ts'
import { aCluster, type ClusterOptions, type SimulatedCluster } from '../cluster.ts'

export type Files = Readonly<Record<string, string>>

/** Gives an image to each service. */
export function file(services: Readonly<Record<string, object>>, more: object = {}): Files {
  const whole = Object.entries(services).map(([key, it]) => [key, { image: `${key}:1`, ...it }])
  return { 'compose.yml': JSON.stringify({ services: Object.fromEntries(whole), ...more }) }
}

export function aSealCluster(t: Test, options?: ClusterOptions): Promise<SimulatedCluster> {
  return aCluster(t, { parentDirectory: '/var/tmp', ...options })
}

export async function succeeds(t: Test, command: Promise<CommandResult>): Promise<string> {
  const { exit, output } = await command
  t.equal(exit, 0, exit === 0 ? 'the command succeeds' : output)
  return output
}

/** Deploys the source, and returns the output of cloning it. */
export async function deployAndClone(
  t: Test,
  cluster: SimulatedCluster,
  files: Files,
  flags = '',
): Promise<string> {
  await succeeds(t, cluster.deploy(files))
  await cluster.run(70_000)
  return succeeds(t, clone(cluster, flags))
}

/** Deploys to the copy from the source's directory. */
export function deployCopy(cluster: SimulatedCluster, files: Files = {}): Promise<CommandResult> {
  cluster.write(files)
  return cluster.skein('deploy', '--name', COPY, '-f', join(cluster.project, 'compose.yml'))
}

export function serviceOf({ store }: SimulatedCluster, name: string): Service {
  return store.view(tx => tx.resolve('service', name))
}

export function specOf(cluster: SimulatedCluster, name: string): ServiceSpec | null {
  return serviceOf(cluster, name).spec
}

/** Records the service of each task of the copy that a node starts from now on. */
export function recordStarts(cluster: SimulatedCluster): readonly string[] {
  const started: string[] = []
  for (const node of cluster.nodes) {
    const { outcome } = node
    node.outcome = task => {
      if (task.serviceName.startsWith(`${COPY}_`)) started.push(task.serviceName)
      return outcome(task)
    }
  }
  return started
}
