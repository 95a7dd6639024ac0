// A user who runs random commands on a stack with named and anonymous volumes. A command may be
// rejected, fail or time out, and the user then continues with the next one.
import type { IncomingMessage } from 'node:http'
import { Readable } from 'node:stream'
import { type Random, randomBelow } from '../../../runtime/random.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { type SimulatedCluster, STACK } from '../../histories/cluster.ts'
import { BACKUP_SECRET } from '../../support/backup-secret.ts'
import { type Containers, TOOL, writesIn } from './containers.ts'
import type { WriteOracle } from './oracle.ts'

const NAMED = [`${STACK}_data`, `${STACK}_uploads`]
const QUEUE_REPLICAS = 2
const COPY = 'trial'
const BUCKET = { to: 's3://backups', secret: BACKUP_SECRET }
const WAIT = '--timeout 25s'
/** The user presses Ctrl-C if a command has not ended by then. */
const INTERRUPT_MS = 40_000
const WATCHED_MS = 70_000

export interface UserDeps {
  readonly cluster: SimulatedCluster
  readonly containers: Containers
  readonly oracle: WriteOracle
  readonly random: Random
  /** Whether the stack also has a scheduled job and a `pre_start` step. */
  readonly hasJobs: boolean
  readonly trace: (line: string) => void
}

/** Resolves to whether the command succeeded, or to undefined if there was nothing to act on. */
type Action = () => Promise<boolean | undefined>

export class User {
  readonly #deps: UserDeps
  readonly #traits: { checkpoint: boolean; hasWal: boolean; failsOver: boolean }
  #releases = 0
  /** The output of the last command. */
  #output = ''

  readonly actions = {
    deploy: () => this.deploy(),
    'bad deploy': () =>
      this.deploy(this.#pick(['crashes', 'crashes', 'missing']), this.#maybe('--atomic')),
    move: () => {
      const { cluster, containers } = this.#deps
      const unmounted = { volume: this.#pick(NAMED), node: undefined }
      const { volume, node } = this.#pick([unmounted, ...containers.mounted()])
      const { id } = this.#pick(cluster.nodes.filter(each => each !== node))
      return this.#run(
        `volume move ${volume} --to ${id} ${this.#chance(0.2) ? '--keep' : ''} ${WAIT}`,
      )
    },
    drain: async () => {
      const node = this.#node()
      const isDrained = await this.#run(`node drain ${node} ${this.#maybe('--move-data')} ${WAIT}`)
      if (!isDrained) await this.#run(`node drain --cancel ${node}`)
      await this.#run(`node update --availability active ${node}`)
      return isDrained
    },
    backup: () => this.#run(`stack backup ${STACK} ${WAIT}`),
    checkpoint: () => this.#run(`stack checkpoint ${STACK} ${WAIT}`),
    'volume restore': () => {
      const [from, into] = [this.#pick(NAMED), this.#pick(NAMED)]
      const flags = from === into ? this.#maybe(`--to ${this.#node()}`) : `--into ${into}`
      return this.#run(`volume restore ${from} ${flags} ${this.#maybe('--force')} ${WAIT}`)
    },
    'stack restore': () =>
      this.#run(`stack restore --yes ${STACK} ${this.#maybe('--force')} ${WAIT}`),
    'set-aside restore': async () => {
      const volume = await this.#setAside()
      return volume ? this.#run(`volume restore --set-aside ${volume} ${WAIT}`) : undefined
    },
    rollback: () => this.#run(`stack rollback ${STACK} ${WAIT}`),
    'rollback with data': async () => {
      const id = await this.#checkpoint()
      if (!id) return undefined
      return this.#run(`stack rollback --checkpoint ${id} --yes ${STACK} ${WAIT}`)
    },
    cancel: async () => {
      const [volume, id] = [this.#pick(NAMED), await this.#checkpoint()]
      const [command, flags] = this.#pick([
        [`volume move ${volume}`, `--to ${this.#node()}`],
        [`volume restore ${volume}`, ''],
        [`stack restore ${STACK}`, '--yes'],
        [`stack rollback ${STACK}`, `--yes --checkpoint ${id}`],
      ] as const)
      if (!(await this.#run(`${command} ${flags} --detach`))) return undefined
      await this.#deps.cluster.run(randomBelow(this.#deps.random, 2_000))
      return this.#run(`${command} --cancel`)
    },
    'stack stop': () => this.#run(`stack stop ${STACK} ${WAIT}`),
    'stack rm': async () => {
      const isRemoved = await this.#run(`stack rm ${STACK} ${WAIT}`)
      if (this.#chance(0.3)) await this.#run(`volume rm ${this.#pick(NAMED)}`)
      await this.deploy()
      return isRemoved
    },
    'service rm': async () => {
      const service = `${STACK}_${this.#pick(['db', 'queue'])}`
      const isRemoved = await this.#run(`service rm ${service} ${WAIT}`)
      if (this.#chance(0.7)) await this.deploy()
      return isRemoved
    },
    'set-aside rm': async () => {
      const volume = await this.#setAside()
      return volume ? this.#run(`volume rm ${volume}`) : undefined
    },
    'checkpoint rm': async () => {
      const id = await this.#checkpoint()
      return id ? this.#run(`stack checkpoint --remove ${id} ${STACK}`) : undefined
    },
  } satisfies Record<string, Action>

  constructor(deps: UserDeps) {
    this.#deps = deps

    this.#traits = {
      checkpoint: this.#chance(0.7),
      hasWal: this.#chance(0.5),
      failsOver: this.#chance(0.3),
    }
    deps.cluster.api.docker = (method, path) => this.#docker(method, path)
  }

  async deploy(tag = 'good', flags = '', queue = 'queue'): Promise<boolean> {
    const { cluster, hasJobs } = this.#deps
    const { checkpoint, hasWal, failsOver } = this.#traits
    const image = `store:${tag}-${++this.#releases}`
    const deploy = { update_config: { monitor: '2s' } }
    const steps = hasJobs && { pre_start: [{ image: TOOL.image, command: 'migrate' }] }
    const report = {
      image: TOOL.image,
      restart: 'on-failure',
      'x-skein': { schedule: '@every 30s' },
    }
    const services = {
      ...(hasJobs && { report }),
      db: { image, volumes: ['data:/data', ...(hasWal ? ['/wal'] : [])], deploy },
      web: {
        image: `site:${this.#releases >> 1}`,
        volumes: ['uploads:/uploads'],
        deploy,
        ...steps,
      },
      [queue]: { image, volumes: ['/queue'], deploy: { ...deploy, replicas: QUEUE_REPLICAS } },
    }
    const policy = { backup: { ...BUCKET, every: '1m' }, failover: { after: '1m' } }
    const volumes = { data: {}, uploads: failsOver ? { 'x-skein': policy } : {} }
    const secrets = { [BACKUP_SECRET]: { external: true } }
    const file = {
      'x-skein': { checkpoint, backup: { ...BUCKET, every: '1h' } },
      services,
      volumes,
      secrets,
    }
    cluster.write({ 'compose.yml': JSON.stringify(file) })
    return this.#run(`deploy --name ${STACK} -f ${cluster.project}/compose.yml ${flags} ${WAIT}`)
  }

  /**
   * Renames a service, and then undoes a step, so that a rollback re-creates a removed service.
   * @throws Error if that service starts without its anonymous volumes
   */
  async renameAndReturn(): Promise<boolean> {
    const { cluster, oracle } = this.#deps
    const rename = (tag: string, flags = '') => this.deploy(tag, `--prune ${flags}`, 'worker')
    const rollBack = (flags = '') => this.#run(`stack rollback ${flags} ${STACK} ${WAIT}`)
    const way = this.#pick(['atomic', 'rollback', 'undo'])
    let check = oracle.expectSameVolumes(`${STACK}_queue`, QUEUE_REPLICAS)
    let hasSucceeded = true
    if (way === 'atomic') await rename('crashes', '--atomic')
    else if (way === 'rollback') hasSucceeded = (await rename('good')) && (await rollBack())
    else {
      if (!(await rename('good', '--checkpoint'))) return false
      await cluster.run(WATCHED_MS)
      check = oracle.expectSameVolumes(`${STACK}_worker`, QUEUE_REPLICAS)
      hasSucceeded = await rollBack('--with-data --yes')
      const undo = /stack rollback (--checkpoint \w+)/.exec(this.#output)?.[1]
      hasSucceeded &&= await rollBack(`${undo} --yes`)
    }
    await cluster.run(WATCHED_MS)
    check()
    return hasSucceeded
  }

  /** The only restore that may delete data. No fault may delay it beyond the end of its command. */
  async restoreAndDiscard(): Promise<boolean> {
    const { cluster, containers, oracle } = this.#deps
    const volume = this.#pick(NAMED)
    // The command also restores the other volumes of the same container.
    const service = containers.writes.find(each => each.volume === volume)?.service
    const isRestored = (name: string): boolean =>
      containers.writes.some(each => each.service === service && each.volume === name)
    const replaced: string[] = []
    const hooks = cluster.nodes.map(node => {
      const { onStep } = node.backups
      node.backups.onStep = (step, name) => {
        if (step === 'swap' && (name === volume || isRestored(name)))
          replaced.push(...writesIn({ node, volume: name }))
      }
      return () => (node.backups.onStep = onStep)
    })
    const hasSucceeded = await this.#run(`volume restore ${volume} --discard-replaced ${WAIT}`)
    for (const unhook of hooks) unhook()
    oracle.allowRemoval(replaced)
    return hasSucceeded
  }

  /** The copy's containers write too, and only their writes may go with the copy. */
  clone(): Promise<boolean> {
    this.#deps.oracle.ignore(service => service.startsWith(`${COPY}_`))
    const flags = `${this.#chance(0.3) ? '--at 1s' : ''} ${this.#maybe('--detach')} ${WAIT}`
    return this.#run(`stack clone ${STACK} ${COPY} ${flags}`)
  }

  /** @throws Error if a volume of the copy is left on a node */
  async removeClone(): Promise<void> {
    await this.#run(`stack rm ${COPY} ${WAIT}`)
    const { cluster, containers } = this.#deps
    const left = containers.writes.find(
      ({ service, node, volume }) =>
        service.startsWith(`${COPY}_`) && node.disk.volumes.has(volume),
    )
    const isListed = cluster.store.view(tx => tx.byName('stack', COPY).length > 0)
    if (left && !isListed) throw new Error(`the copy has left ${left.volume} on ${left.node.id}`)
  }

  /** Simulates the Docker API's removal of a volume: first its record, then every node's copy. */
  async #docker(method: string, path: string): Promise<IncomingMessage> {
    const { cluster, oracle } = this.#deps
    const volume = method === 'DELETE' ? /^\/volumes\/([^?]+)$/.exec(path)?.[1] : undefined
    if (!volume) throw new StatusError('Unavailable', 'no Docker API is simulated')
    const holders = cluster.nodes.filter(({ disk }) => disk.volumes.has(volume))
    if (holders.some(({ silent }) => silent))
      throw new StatusError('FailedPrecondition', 'a node that holds the data is down')
    await cluster.api.control.removeVolume({ id: volume })
    for (const node of holders) {
      oracle.allowRemoval(writesIn({ node, volume }))
      node.disk.volumes.delete(volume)
      node.disk.contents.delete(volume)
    }
    return Readable.from([]) as IncomingMessage
  }

  async #setAside(): Promise<string | undefined> {
    const listed = await this.#deps.oracle.listSetAside()
    return listed.length > 0 ? this.#pick(listed).volume : undefined
  }

  async #checkpoint(): Promise<string | undefined> {
    const { exit, output } = await this.#deps.cluster.skein('stack', 'checkpoints', '-q', STACK)
    const ids = exit === 0 ? output.match(/^\w+$/gm) : null
    return ids ? this.#pick(ids) : undefined
  }

  async #run(line: string): Promise<boolean> {
    const { cluster, trace } = this.#deps
    trace(`$ skein ${line.replace(cluster.root, '/srv')}`)
    const interrupt = new AbortController()
    const cancel = cluster.clock.after(INTERRUPT_MS, () => interrupt.abort())
    cluster.interrupt = interrupt.signal
    const { exit, output } = await cluster.skein(...line.split(' ').filter(Boolean))
    cancel()
    this.#output = output
    cluster.interrupt = new AbortController().signal
    trace(`exit ${exit}\n${output.trimEnd().replaceAll(/^/gm, '    ')}`)
    return exit === 0
  }

  #node(): string {
    return this.#pick(this.#deps.cluster.nodes).id
  }

  #maybe(flag: string): string {
    return this.#chance(0.5) ? flag : ''
  }

  #chance(odds: number): boolean {
    return this.#deps.random.next() < odds
  }

  #pick<T>(choices: readonly T[]): T {
    return choices[randomBelow(this.#deps.random, choices.length)] as T
  }
}
