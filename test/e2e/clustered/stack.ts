// A stack in a lab that has the images of clustered applications.
import type { Test } from 'tap'
import type { Host } from '../../lab/lab.ts'
import { CLUSTERED_APPLICATIONS, standIns } from '../../lab/stand-ins.ts'
import { type Cluster, until } from '../../support/cluster.ts'
import { clusterFor, type E2eOptions } from '../../support/e2e.ts'

export const LIMIT_MS = 1_200_000
export const STEP_MS = 30_000
/** The directory on h1 that has the stack's compose.yml. */
export const PROJECT = '/srv/project'

export interface RunningMember {
  /** `<stack>_<service>.<slot>` */
  readonly name: string
  readonly host: Host
  readonly container: string
}

export class LabStack {
  readonly cluster: Cluster
  readonly name: string
  readonly archive: string

  private constructor(cluster: Cluster, name: string, archive: string) {
    this.cluster = cluster
    this.name = name
    this.archive = archive
  }

  static async up(t: Test, lab: string, name: string, options: E2eOptions): Promise<LabStack> {
    const { archive } = await standIns(line => t.comment(line), CLUSTERED_APPLICATIONS)
    const cluster = await clusterFor(t, lab, { ...options, archive, liveRestore: false })
    return new LabStack(cluster, name, archive)
  }

  skein(line: string): Promise<string> {
    return this.cluster.run(this.cluster.firstHost(), ...line.split(' '))
  }

  async deploy(compose: string): Promise<void> {
    const host = this.cluster.firstHost()
    host.disk.write(`${PROJECT}/compose.yml`, compose)
    const command = this.cluster.command('deploy', 'compose.yml')
    const { code, stdout, stderr } = await host.exec(command, { cwd: PROJECT, timeoutMs: 300_000 })
    if (code !== 0) throw new Error(`the deploy failed:\n${stdout}${stderr}`)
  }

  /** Returns the containers that the engines run, sorted by name. */
  async members(...filters: string[]): Promise<readonly RunningMember[]> {
    const flags = [`name=${this.name}_`, ...filters].map(filter => `--filter=${filter}`)
    const members: RunningMember[] = []
    for (const host of this.cluster.lab.hosts) {
      if (!(await host.alive())) continue
      const names = await host.docker('ps', ...flags, '--format={{.Names}}')
      for (const container of names.split('\n').filter(Boolean))
        members.push({ name: container.split('.', 2).join('.'), host, container })
    }
    return members.toSorted((a, b) => a.name.localeCompare(b.name))
  }

  untilHealthy(count: number): Promise<readonly RunningMember[]> {
    return this.until(`${count} members are healthy`, async () => {
      const members = await this.members('health=healthy')
      return members.length === count && members
    })
  }

  async untilNode(host: Host, status: 'Ready' | 'Down'): Promise<void> {
    await this.until(`${host.name} is ${status}`, async () =>
      new RegExp(`${host.name} +${status}`).test(await this.skein('node ls')),
    )
  }

  until<T>(what: string, poll: () => Promise<T | false | undefined>): Promise<T> {
    const tasks = (): Promise<string> => this.skein(`stack ps --no-trunc ${this.name}`)
    return until(poll, STEP_MS, async () => `timed out waiting until ${what}\n${await tasks()}`)
  }

  /** Stops each host in the same order as systemd, and starts them when all are off. */
  async reboot(...hosts: Host[]): Promise<void> {
    await Promise.all(hosts.map(host => this.cluster.stopDaemon(host)))
    await Promise.all(hosts.map(host => host.stopEngine().then(() => host.kill())))
    await Promise.all(hosts.map(host => host.start()))
    await Promise.all(hosts.map(host => this.cluster.startDaemon(host)))
    for (const host of hosts) await this.untilNode(host, 'Ready')
  }
}

export function inMember({ host, container }: RunningMember, script: string): Promise<string> {
  return host.docker('exec', container, 'sh', '-ec', script)
}
