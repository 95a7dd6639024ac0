// A Compose project on a lab host. Its containers are read from the engines, not from the cluster.
import { rmSync } from 'node:fs'
import type { Host } from '../../lab/lab.ts'
import { type Cluster, until } from '../../support/cluster.ts'

export const IMAGE = 'skein/tools:1'

export interface ProjectContainer {
  readonly host: Host
  readonly id: string
}

/** Returns the Compose definition of a service that only sleeps. */
export function sleeper(constraint: string, keys: object): object {
  return {
    ...('build' in keys ? {} : { image: IMAGE }),
    command: ['sleep', '100000'],
    stop_signal: 'SIGKILL',
    deploy: {
      placement: { constraints: [constraint] },
      restart_policy: { delay: '100ms' },
      update_config: { monitor: '100ms' },
      rollback_config: { monitor: '100ms' },
    },
    ...keys,
  }
}

/** Returns 150 files, which is too many to be stored in the cluster state. */
export function pages(directory: string, text: string): Record<string, string> {
  return Object.fromEntries(Array.from({ length: 150 }, (_, n) => [`${directory}/p${n}`, text]))
}

export class LabProject {
  readonly #cluster: Cluster
  readonly #host: Host
  readonly #name: string
  readonly #env: Readonly<Record<string, string>>

  constructor(cluster: Cluster, host: Host, name: string, env: Record<string, string> = {}) {
    this.#cluster = cluster
    this.#host = host
    this.#name = name
    this.#env = { NO_COLOR: '1', CI: '1', ...env }
  }

  define(services: Readonly<Record<string, object>>): void {
    this.write({ 'compose.yml': JSON.stringify({ services }) })
  }

  /** Writes one line to each file. */
  write(files: Readonly<Record<string, string>>): void {
    for (const [path, line] of Object.entries(files))
      this.#host.disk.write(`/srv/${this.#name}/${path}`, `${line}\n`)
  }

  remove(...paths: string[]): void {
    for (const path of paths)
      rmSync(this.#host.disk.locate(`/srv/${this.#name}/${path}`), { recursive: true })
  }

  /** Runs a command in the project's directory, and returns all of its output. */
  async run(...argv: string[]): Promise<string> {
    const options = { cwd: `/srv/${this.#name}`, env: this.#env, timeoutMs: 180_000 }
    const { code, stdout, stderr } = await this.#host.exec(argv, options)
    if (code !== 0) throw new Error(`${argv.join(' ')} exited with ${code}:\n${stdout}${stderr}`)
    return stdout + stderr
  }

  deploy(...flags: string[]): Promise<string> {
    return this.run(...this.#cluster.command('deploy', ...flags))
  }

  /** Lists the service's running containers on the hosts that are powered on. */
  async containers(service: string): Promise<readonly ProjectContainer[]> {
    const filter = `label=io.skein.service.name=${this.#name}_${service}`
    const lists = await Promise.all(
      this.#cluster.lab.hosts.map(async host => {
        const ids = (await host.alive()) ? await host.docker('ps', '-q', '-f', filter) : ''
        return ids === '' ? [] : ids.split('\n').map(id => ({ host, id }))
      }),
    )
    return lists.flat()
  }

  /** Waits for a running container of the service. */
  container(service: string): Promise<ProjectContainer> {
    return until(
      async () => (await this.containers(service))[0],
      30_000,
      () => this.why(service),
    )
  }

  async inside(service: string, script: string): Promise<string> {
    const { host, id } = await this.container(service)
    return host.docker('exec', id, 'sh', '-ec', script)
  }

  async crash(service: string): Promise<void> {
    const { host, id } = await this.container(service)
    await host.docker('kill', id)
    await until(
      async () => (await host.docker('ps', '-q', '-f', `id=${id}`)) === '',
      10_000,
      () => `container ${id} is still running`,
    )
  }

  async why(service: string): Promise<string> {
    const via = this.#cluster.firstHost()
    const { stdout, stderr } = await this.#cluster.skein(via, 'why', `${this.#name}_${service}`)
    return stdout + stderr
  }
}
