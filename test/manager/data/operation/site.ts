// A simulated stack whose containers keep writing, and the commands that replace its data.
// Each volume holds a marker, followed by the numbers of the writes that it has received.
import assert from 'node:assert'
import type { Test } from 'tap'
import { v1, type Volume } from '../../../../proto/index.ts'
import { seededRandom } from '../../../../runtime/random.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import { isDesired, isTerminal, observedState } from '../../../../services/task/task.ts'
import { aCluster, type SimulatedCluster, STACK } from '../../../histories/cluster.ts'
import type { Repositories } from '../../../histories/node-backups.ts'
import type { SimulatedNode } from '../../../histories/node.ts'
import { Containers } from '../../../sim/writes/containers.ts'
import { addBackupSecret, BACKUP_SECRET } from '../../../support/backup-secret.ts'
import { SECOND } from '../../world.ts'

const { Kind } = v1.VolumeLeftover
export const DB = ['app_data', 'app_wal']
export const ALL = [...DB, 'app_uploads']
/** The marker of the data in backups and checkpoints. */
const SAVED = 'saved'

const FILE = {
  'x-skein': { backup: { to: 's3://backups', secret: BACKUP_SECRET, every: '24h' } },
  services: {
    db: {
      image: 'store:1',
      volumes: ['data:/data', 'wal:/wal'],
      deploy: { placement: { constraints: ['node.hostname != n3'] } },
    },
    web: {
      image: 'site:1',
      volumes: ['uploads:/uploads'],
      deploy: { placement: { constraints: ['node.hostname == n3'] } },
    },
  },
  volumes: { data: {}, wal: {}, uploads: {} },
  secrets: { [BACKUP_SECRET]: { external: true } },
}

export interface Commands {
  readonly begin: string
  readonly cancel: string
  /** The volumes that get the saved data. */
  readonly replaced?: readonly string[]
  /** Whether the database changes its node. */
  readonly relocates?: boolean
  /** The volume that is created from the saved data. */
  readonly created?: string
}

/** Each function saves the data if necessary, and returns the commands of one operation. */
export const SOURCES = {
  async 'a peer'(site) {
    const command = 'volume move app_data'
    const begin = `${command} --to ${site.otherNode()}`
    return { begin, cancel: `${command} --cancel`, relocates: true }
  },
  async 'the backups of a stack'(site) {
    await site.removeCheckpoints()
    const command = `stack restore ${STACK}`
    return { begin: `${command} --yes`, cancel: `${command} --cancel`, replaced: ALL }
  },
  async 'a backup, on another node'(site) {
    const command = 'volume restore app_data'
    const begin = `${command} --to ${site.otherNode()}`
    return { begin, cancel: `${command} --cancel`, replaced: DB, relocates: true }
  },
  async 'a backup, as a new volume'(site) {
    const created = `app_copy${site.cluster.clock.now()}`
    const begin = `volume restore app_data --as ${created}`
    return { begin, cancel: `volume restore ${created} --cancel`, created }
  },
  async 'set-aside data'(site) {
    const begin = `volume restore --set-aside ${await site.savedAside()}`
    return { begin, cancel: 'volume restore app_uploads --cancel', replaced: ['app_uploads'] }
  },
  async 'a checkpoint'(site) {
    await site.removeCheckpoints()
    const command = `stack rollback ${STACK}`
    const begin = `${command} --yes --checkpoint ${await site.checkpoint()}`
    return { begin, cancel: `${command} --cancel`, replaced: ALL }
  },
} satisfies Record<string, (site: Site) => Promise<Commands>>

export class Site {
  readonly cluster: SimulatedCluster
  readonly #containers: Containers
  #marker = ''
  /** The number of writes before the operation. */
  #earlier = 0
  #homeId = ''
  #savedAside: string | undefined

  constructor(cluster: SimulatedCluster) {
    this.cluster = cluster
    this.#containers = new Containers(cluster, seededRandom(1))
    const repositories: Repositories = new Map()
    for (const node of cluster.nodes) {
      node.backups.repositories = repositories
      node.onVolumeOrder = ({ volume, remove }) => {
        if (remove?.kind === Kind.PARTIAL) node.disk.volumes.delete(volume)
        return undefined
      }
    }
  }

  async start(): Promise<void> {
    const { cluster } = this
    await cluster.during(addBackupSecret(cluster.store))
    const { exit, output } = await cluster.deploy({ 'compose.yml': JSON.stringify(FILE) })
    assert.equal(exit, 0, output)
    await this.settle()
    this.#mark(SAVED)
    await this.succeed(`stack backup ${STACK}`)
  }

  async succeed(line: string): Promise<string> {
    const { exit, output } = await this.cluster.skein(...line.split(' '))
    assert.equal(exit, 0, `${line}: ${output}`)
    return output
  }

  async begin({ begin }: Commands): Promise<void> {
    this.#earlier = this.#containers.writes.length
    this.#marker = `old-${this.#earlier}`
    this.#homeId = this.#nodeOf('app_data').id
    this.#mark(this.#marker)
    await this.succeed(`${begin} --detach`)
  }

  async checkpoint(): Promise<string> {
    this.#mark(SAVED)
    await this.succeed(`stack checkpoint ${STACK}`)
    return this.cluster.store.view(tx => tx.list('stack')[0]?.checkpoints.at(-1)?.id ?? '')
  }

  /** A stack can have only a limited number of set-aside checkpoints. */
  async removeCheckpoints(): Promise<void> {
    const { cluster } = this
    await cluster.during(
      cluster.store.update(tx =>
        tx.update('stack', { ...tx.resolve('stack', STACK), checkpoints: [] }),
      ),
    )
  }

  /** Returns a set-aside volume that has the saved uploads. */
  async savedAside(): Promise<string> {
    if (this.#savedAside) return this.#savedAside
    await this.succeed('volume restore app_uploads')
    await this.settle()
    this.#savedAside = nameOf(this.volumes().find(({ setAside }) => setAside))
    return this.#savedAside
  }

  otherNode(): string {
    return this.#nodeOf('app_data').id === 'n1' ? 'n2' : 'n1'
  }

  volumes(): readonly Volume[] {
    return this.cluster.store.view(tx => tx.list('volume'))
  }

  /** Whether the operation and its clean-up have ended, and only the stack's two tasks run. */
  isSettled(): boolean {
    const { store } = this.cluster
    const [stack] = store.view(tx => tx.list('stack'))
    const live = store.view(tx => tx.list('task')).filter(it => !isTerminal(observedState(it)))
    return (
      !this.volumes().some(isBusy) &&
      !stack?.checkpoints.some(({ restore }) => restore) &&
      live.length === 2 &&
      live.every(isDesired) &&
      this.#containers.mounted().length === ALL.length
    )
  }

  async settle(): Promise<void> {
    for (let seconds = 0; seconds < 180; seconds++) {
      await this.cluster.run(SECOND)
      if (this.isSettled()) return
    }
    assert.fail(`the operation has not ended: ${JSON.stringify(this.volumes().filter(isBusy))}`)
  }

  /** Returns 'old' or 'new' if all volumes have exactly that data, and otherwise what they have. */
  outcome({ replaced = [], relocates = false, created }: Commands): string {
    const hasRelocated = this.#nodeOf('app_data').id !== this.#homeId
    const copy = this.volumes().find(volume => nameOf(volume) === created)
    const states = ALL.map(volume => this.#stateOf(volume))
    if (!hasRelocated && !copy && states.every(state => state === 'kept')) return 'old'
    const wanted = ALL.map(volume => (replaced.includes(volume) ? 'replaced' : 'kept'))
    const isCreated =
      !created || (copy && this.#read(this.#node(copy.copies[0]?.nodeId), created).marker === SAVED)
    const isNew = hasRelocated === relocates && isCreated && states.join() === wanted.join()
    if (isNew && this.#isOneInstant(replaced)) return 'new'
    return JSON.stringify({ hasRelocated, isCreated, states })
  }

  /** Every write must be in the volume or, if that was replaced, in the data that was set aside. */
  #stateOf(volume: string): string {
    const live = this.#read(this.#nodeOf(volume), volume)
    const all = this.#writesTo(volume).join()
    if (live.marker === this.#marker && live.writes.join() === all) return 'kept'
    const aside = this.volumes()
      .filter(each => each.setAside && nameOf(each).startsWith(volume))
      .flatMap(each =>
        each.copies.map(({ nodeId }) => this.#read(this.#node(nodeId), nameOf(each))),
      )
      .find(({ marker }) => marker === this.#marker)
    if (live.marker === SAVED && aside && [...aside.writes, ...live.writes].join() === all)
      return 'replaced'
    return JSON.stringify({ volume, all, live, aside })
  }

  /** Whether no container has written to old data after another one has written to new data. */
  #isOneInstant(volumes: readonly string[]): boolean {
    const onNew = volumes.flatMap(volume => this.#read(this.#nodeOf(volume), volume).writes)
    const onOld = volumes.flatMap(each => this.#writesTo(each)).filter(id => !onNew.includes(id))
    return Math.max(...onOld) < Math.min(...onNew)
  }

  #writesTo(volume: string): readonly number[] {
    const writes = this.#containers.writes.slice(this.#earlier)
    return writes.filter(each => each.volume === volume).map(({ id }) => Number(id))
  }

  #read({ disk }: SimulatedNode, volume: string): { marker: string; writes: readonly number[] } {
    const content = disk.volumes.has(volume) ? disk.contents.get(volume) : undefined
    const [marker = '', ...writes] = content?.split(' ') ?? []
    return { marker, writes: writes.map(Number).filter(id => id > this.#earlier) }
  }

  #mark(marker: string): void {
    for (const { node, volume } of this.#containers.mounted())
      node.disk.contents.set(volume, marker)
  }

  #nodeOf(volume: string): SimulatedNode {
    return this.#node(this.#containers.mounted().find(each => each.volume === volume)?.node.id)
  }

  #node(id: string | undefined): SimulatedNode {
    const node = this.cluster.nodes.find(each => each.id === id)
    assert(node, `there is no node ${id}`)
    return node
  }
}

function isBusy({ move, restoringStack, leftovers }: Volume): boolean {
  return Boolean(move || restoringStack) || leftovers.some(({ kind }) => kind !== Kind.REPLACED)
}

/** Deploys the stack, with the database on n1 or n2 and the uploads on n3, and backs it up. */
export async function aSite(t: Test): Promise<Site> {
  const site = new Site(await aCluster(t))
  await site.start()
  return site
}
