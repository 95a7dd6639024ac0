// A web server on the worker h2, which keeps writing to the five files of its volume. The manager
// is h1. The first half of each file receives the writes, and the second half shows any damage.
import type { Host, Lab } from '../../lab/lab.ts'
import { Cluster, until } from '../../support/cluster.ts'
import { writeProject } from '../project.ts'

export const STACK = 'site'
export const VOLUME = 'site_data'
const FILES = '1 2 3 4 5'
const PAGE_BYTES = 8_192
const LIMIT_MS = 1_800_000
/** Version 2 damages the data and crashes. Version 1 writes 25 random pages a second. */
const APP = `if [ $VERSION = 2 ]; then rm -f /data/1; : > /data/2; touch /data/damaged; exit 1; fi
mkdir -p /www; echo $VERSION > /www/index.html; httpd -p 80 -h /www
while sleep 0.2; do [ -e /data/filled ] && for file in ${FILES}; do
  dd if=/dev/urandom of=/data/$file bs=${PAGE_BYTES} count=1 conv=notrunc status=none \\
    seek=$(((RANDOM * 32768 + RANDOM) % PAGES))
done; done`

export class Site {
  readonly cluster: Cluster
  readonly manager: Host
  readonly home: Host
  readonly hasReflinks: boolean
  /** The number of pages in half a file. */
  readonly #pages: number
  #checksums = ''

  private constructor(cluster: Cluster, megabytes: number, hasReflinks: boolean) {
    this.cluster = cluster
    this.manager = cluster.lab.host('h1')
    this.home = cluster.lab.host('h2')
    this.hasReflinks = hasReflinks
    this.#pages = Math.ceil((megabytes * 1e6) / 10 / PAGE_BYTES)
  }

  static async up(lab: Lab, megabytes: number, hasReflinks: boolean): Promise<Site> {
    const site = new Site(await Cluster.up(lab, { managers: 1 }), megabytes, hasReflinks)
    await site.skein('node', 'update', '--availability', 'pause', 'h1')
    await site.deploy(1)
    await site.skein('node', 'update', '--availability', 'active', 'h1')
    // A cipher produces incompressible data several times faster than /dev/urandom.
    const fill = `for file in ${FILES}; do head -c ${2 * site.#pages * PAGE_BYTES} /dev/zero |
      openssl enc -aes-128-ctr -K ${'0'.repeat(31)}$file -iv ${'0'.repeat(32)} > $file; done; touch filled`
    await site.inVolume(fill)
    site.#checksums = await site.#checksumsOf(VOLUME, site.home)
    return site
  }

  async deploy(version: number, ...flags: readonly string[]): Promise<void> {
    const common = { volumes: ['data:/data'], stop_grace_period: '0s' }
    const web = {
      ...common,
      image: `skein/tools:${version}`,
      command: ['sh', '-c', APP.replaceAll('$', '$$$$')],
      environment: { PAGES: this.#pages },
      ports: ['8080:80'],
    }
    // If nothing else mounted the volume, Skein would undo the failed release automatically.
    const worker = { ...common, image: 'skein/tools:1', command: ['sleep', '100000'] }
    const compose = {
      'x-skein': { checkpoint: true },
      services: { web, worker },
      volumes: { data: {} },
    }
    await this.skein('deploy', ...flags, writeProject(this.manager, STACK, compose))
  }

  /** Runs the command-line client as a process, as a user would. */
  skein(...args: readonly string[]): Promise<string> {
    return outputOf(this.manager, this.cluster.command(...args))
  }

  /** Runs a script in the directory of a volume. */
  async inVolume(script: string, volume = VOLUME, host = this.home): Promise<string> {
    const path = await host.docker('volume', 'inspect', '-f', '{{.Mountpoint}}', volume)
    return outputOf(host, ['sh', '-ec', script], path)
  }

  async untilServing(): Promise<void> {
    const curl = ['curl', '-s', '-m', '1', `http://${this.manager.address}:8080/`]
    const isServing = async () => (await this.manager.exec(curl)).stdout === '1\n'
    await until(isServing, 120_000, () => this.skein('status'))
  }

  /** Starts the web server, without data, as a container of the engine that has the volume. */
  async runWithoutSkein(name: string): Promise<void> {
    await this.home.docker('run', '--detach', '--name', name, 'skein/tools:1', 'sh', '-c', APP)
  }

  /** Sends the requests from inside the container, because a sealed copy publishes no port. */
  async untilContainerServes(name: string): Promise<void> {
    const script = `id=$(docker ps -qf name=${name}); [ "$id" ] && docker exec $id curl -sm 1 localhost`
    const isServing = async () => (await this.home.exec(['sh', '-c', script])).stdout === '1\n'
    await until(isServing, 120_000, () => this.skein('status'))
  }

  async requireIntact(volume = VOLUME, host = this.home): Promise<void> {
    const found = await this.#checksumsOf(volume, host)
    if (found !== this.#checksums) throw new Error(`${volume} has the wrong data:\n${found}`)
  }

  #checksumsOf(volume: string, host: Host): Promise<string> {
    const start = this.#pages * PAGE_BYTES
    const script = `ls; for file in ${FILES}; do
      { dd bs=1 skip=${start} count=0 status=none; cksum; } < $file; done`
    return this.inVolume(script, volume, host)
  }
}

async function outputOf(host: Host, argv: readonly string[], cwd = '/'): Promise<string> {
  const { code, stdout, stderr } = await host.exec(argv, { cwd, timeoutMs: LIMIT_MS })
  if (code !== 0) throw new Error(`${argv.join(' ')} exited with ${code}:\n${stderr}${stdout}`)
  return stdout
}
