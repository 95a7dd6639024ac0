// A cluster that an admin shares with two teams, each limited to its own stack.
import type { Test } from 'tap'
import type { Host } from '../../lab/lab.ts'
import type { Cluster } from '../../support/cluster.ts'
import { clusterFor } from '../../support/e2e.ts'

type Result = Awaited<ReturnType<Host['exec']>>

/** A user on the outside host, whose role has `view` and `deploy` on the stack of the same name. */
export interface Team {
  readonly token: string
  skein(...args: string[]): Promise<Result>
  /** Saves the compose file and deploys it. */
  deploy(compose: string, ...flags: string[]): Promise<Result>
}

export interface World {
  /** h1 is the manager, and h2 and h3 are workers. */
  readonly cluster: Cluster
  readonly shop: Team
  readonly blog: Team
  /** Runs a command as root on the manager. @throws if the command fails */
  readonly admin: (...args: string[]) => Promise<string>
}

export async function worldFor(t: Test): Promise<World> {
  // Labs of several checkouts can run at the same time under different names.
  const cluster = await clusterFor(t, process.env['ISOLATION_LAB'] ?? 'stacks', { managers: 1 })
  const [shop, blog] = await Promise.all([teamOf(cluster, 'shop'), teamOf(cluster, 'blog')])
  return { cluster, shop, blog, admin: (...args) => cluster.run(cluster.firstHost(), ...args) }
}

async function teamOf(cluster: Cluster, stack: string): Promise<Team> {
  const manager = cluster.firstHost()
  const { client } = cluster.lab
  const permissions = ['--right', 'view', '--right', 'deploy', '--stack', stack]
  await cluster.run(manager, 'role', 'create', ...permissions, stack)
  const token = await cluster.run(manager, 'token', 'create', '--role', stack, stack)
  const cwd = `/home/dev/${stack}`
  const env = { SKEIN_HOST: `https://${manager.address}:2443`, SKEIN_TOKEN: token, CI: '1' }
  const save = (compose: string) => client.disk.write(`${cwd}/compose.yaml`, compose)
  const skein = (...args: string[]): Promise<Result> =>
    client.exec(cluster.command(...args), { cwd, env, timeoutMs: 180_000 })
  save('services: {}\n')
  return {
    token,
    skein,
    deploy(compose, ...flags) {
      save(compose)
      return skein('deploy', ...flags)
    },
  }
}
