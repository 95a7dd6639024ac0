// A cluster of managers, and an outside host with Gitea, a registry and a receiver for alerts.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { type ReceivedAlert, type Receiver, startReceiver } from '../../lab/alerts/receiver.ts'
import { Gitea } from '../../lab/gitea.ts'
import type { Host } from '../../lab/lab.ts'
import { type Cluster, until } from '../../support/cluster.ts'
import { clusterFor } from '../../support/e2e.ts'
import { Registry } from '../docker/registry.ts'

/** Longer than the delay and the batching of an alert, so that a wrong one has time to arrive. */
export const QUIET_MS = 45_000
const ALERTS_PATH = '/alerts'

export class GitSite {
  readonly cluster: Cluster
  readonly gitea: Gitea
  readonly registry: Registry
  readonly receiver: Receiver
  /** The manager that commands go to. */
  via: Host
  #files = 0

  private constructor(cluster: Cluster, gitea: Gitea, registry: Registry, receiver: Receiver) {
    this.cluster = cluster
    this.gitea = gitea
    this.registry = registry
    this.receiver = receiver
    this.via = cluster.firstHost()
  }

  static async up(t: Test, labName: string, hosts = 3): Promise<GitSite> {
    const cluster = await clusterFor(t, labName, { hosts })
    const { client } = cluster.lab
    const receiver = await startReceiver(client)
    t.teardown(() => receiver.stop())
    const [gitea, registry] = await Promise.all([Gitea.start(client), Registry.start(client)])
    const site = new GitSite(cluster, gitea, registry, receiver)
    const create = 'alert channel create ops --type webhook --allow-http --url-stdin'.split(' ')
    const input = receiver.url + ALERTS_PATH
    const { code, stderr } = await site.via.exec(cluster.command(...create), { input })
    if (code !== 0) throw new Error(`the alert channel was not created: ${stderr}`)
    return site
  }

  skein(...args: string[]): Promise<string> {
    return this.cluster.run(this.via, ...args)
  }

  /** Writes a file for a command to read. @returns its path */
  file(content: string): string {
    const path = join(this.cluster.lab.client.dir, `input-${++this.#files}`)
    writeFileSync(path, `${content}\n`)
    return path
  }

  /** Returns the alerts about a stack that report a problem or a change, without retries. */
  alerts(stack: string): readonly ReceivedAlert[] {
    const all = this.receiver.alerts(ALERTS_PATH).filter(alert => alert.state !== 'resolved')
    const own = all.filter(alert => alert.stack === stack)
    return [...new Map(own.map(a => [`${a.messageId} ${a.code} ${a.id}`, a])).values()]
  }

  leader(): Promise<Host> {
    return until(
      () => this.cluster.leader(this.via),
      30_000,
      () => 'there is no leader',
    )
  }

  /** Makes commands go to a follower. @returns the leader */
  async avoidLeader(): Promise<Host> {
    const leader = await this.leader()
    this.via = this.cluster.lab.hosts.find(host => host !== leader) ?? leader
    return leader
  }

  async untilNodesReady(): Promise<void> {
    const nodes = (): Promise<string> => this.skein('node', 'ls')
    await until(async () => !/Down|Unknown|Unreachable/.test(await nodes()), 30_000, nodes)
  }

  /** A Docker config.json with the registry's login. */
  registryAuth(): string {
    const { at, user, password } = this.registry
    return JSON.stringify({ auths: { [at]: { auth: btoa(`${user}:${password}`) } } })
  }

  /** Puts a test image into the registry under another name, which no node has afterwards. */
  async publish(source: string, name: string): Promise<void> {
    const { at, user, password } = this.registry
    const docker = `docker --config ${this.via.dir}/docker-client`
    const script = `${docker} login -u ${user} -p ${password} ${at}
      ${docker} tag ${source} ${at}/${name}
      ${docker} push -q ${at}/${name}
      ${docker} rmi ${at}/${name}`
    const { code, stderr } = await this.via.exec(['sh', '-ec', script], { timeoutMs: 240_000 })
    if (code !== 0) throw new Error(`failed to push ${name}: ${stderr}`)
  }

  /** Requests a path from a published port. @throws unless the status is 200 */
  async get(port: number, path: string): Promise<string> {
    const url = `http://${this.via.address}:${port}${path}`
    const curl = ['curl', '-fsS', '-m', '10', '--noproxy', '*', url]
    const { code, stdout, stderr } = await this.cluster.lab.client.exec(curl)
    if (code !== 0) throw new Error(`${url}: ${stderr}`)
    return stdout.trim()
  }

  /** Returns the IDs of a stack's or service's running containers, as the engines list them. */
  async containers(name: string): Promise<readonly (readonly [Host, string])[]> {
    const format = '{{.ID}} {{.Label "io.skein.service.name"}}'
    const lists = this.cluster.lab.hosts.map(async host => {
      const lines = (await host.docker('ps', '--format', format)).split('\n').toSorted()
      return lines.flatMap(line => {
        const [id = '', service = ''] = line.split(' ')
        return service === name || service.startsWith(`${name}_`) ? [[host, id] as const] : []
      })
    })
    return (await Promise.all(lists)).flat()
  }

  async containerIds(name: string): Promise<readonly string[]> {
    return (await this.containers(name)).map(([, id]) => id)
  }

  /** Runs a script in a service's container. @returns its output */
  async inside(service: string, script: string): Promise<string> {
    const [host, id] = await until(
      async () => (await this.containers(service))[0],
      30_000,
      () => this.skein('why', service),
    )
    return host.docker('exec', id, 'sh', '-ec', script)
  }
}
