// Rule: every acknowledged write is in the live data, is in a volume that `skein volume ls
// --set-aside` lists, or was removed by a user's command.
// The oracle reads only the nodes' disks, their containers and the CLI's output. It never reads the
// store, and a copy that no command lists, such as a checkpoint's, does not count.
import type { SimulatedCluster } from '../../histories/cluster.ts'
import { type Containers, type DataClaim, type Place, type Write, writesIn } from './containers.ts'

export class WriteOracle {
  readonly stats = {
    checks: 0,
    'writes live': 0,
    'writes set aside': 0,
    'writes given up': 0,
    'writes of jobs': 0,
  }
  readonly #cluster: SimulatedCluster
  readonly #containers: Containers
  readonly #removed = new Set<string>()
  #isIgnored: (service: string) => boolean = () => false

  constructor(cluster: SimulatedCluster, containers: Containers) {
    this.#cluster = cluster
    this.#containers = containers
  }

  /** The user has asked to delete a copy of these writes. Those that are in use must still be kept. */
  allowRemoval(ids: readonly string[]): void {
    const mounted = this.#containers.mounted().filter(({ service }) => !this.#isIgnored(service))
    const live = new Set(mounted.flatMap(writesIn))
    for (const id of ids) if (!live.has(id)) this.#removed.add(id)
  }

  /** The services of a sealed copy: their writes need not be kept. */
  ignore(isIgnored: (service: string) => boolean): void {
    this.#isIgnored = isIgnored
  }

  /**
   * Call this before a service is removed and a rollback brings it back.
   * @param count the number of anonymous volumes that its replicas have in all
   * @returns a check that throws if the service has since started on another anonymous volume
   */
  expectSameVolumes(service: string, count: number): () => void {
    const { writes } = this.#containers
    const isOwn = (each: DataClaim): boolean => each.service === service && each.isAnonymous
    // A replica that has just crashed mounts nothing.
    const latest = Map.groupBy(writes.filter(isOwn).toReversed(), ({ volume }) => volume)
    const had = [...latest.values()].slice(0, count).flatMap(([last]) => last ?? [])
    const earlier = writes.length
    return () => {
      const strays = writes
        .slice(earlier)
        .filter(isOwn)
        .filter(write => !had.some(it => it.volume === write.volume && it.node === write.node))
      if (strays[0])
        throw new Error(this.#describe(strays[0], 'is in an empty stand-in', strays.length))
    }
  }

  /** Holds at every instant. @throws Error if a write is on no disk */
  assertStored(): void {
    this.#assertIn(this.#everywhere(), 'is on no disk')
  }

  /**
   * Holds whenever all nodes are up and the stack runs, so that its mounts are the live data.
   * @throws Error if a user could not find a write
   */
  async assertReachable(): Promise<void> {
    const setAside = await this.listSetAside()
    const mounted = this.#containers.mounted()
    this.assertStored()
    this.#assertIn([...mounted, ...setAside], 'is neither live nor listed as set aside')
    const liveIds = new Set(mounted.flatMap(writesIn))
    const asideIds = new Set(setAside.flatMap(writesIn)).difference(liveIds)
    this.stats.checks += 1
    this.stats['writes of jobs'] = this.#containers.writes.filter(each => each.isOutput).length
    this.stats['writes live'] = liveIds.size
    this.stats['writes set aside'] = asideIds.size
    this.stats['writes given up'] = this.#containers.writes.length - liveIds.size - asideIds.size
  }

  /** The volumes that `skein volume ls --set-aside` prints, on the nodes that it names. */
  async listSetAside(): Promise<readonly Place[]> {
    const flags = ['--set-aside', '--format', '{{.Name}} {{.Nodes}}']
    const { exit, output } = await this.#cluster.skein('volume', 'ls', ...flags)
    if (exit !== 0) throw new Error(`volume ls failed: ${output}`)
    return output.split('\n').flatMap(line => {
      const [volume = '', ...words] = line.split(/,? /)
      return this.#cluster.nodes.flatMap(node => (words.includes(node.id) ? { node, volume } : []))
    })
  }

  #everywhere(): readonly Place[] {
    return this.#cluster.nodes.flatMap(node =>
      [...node.disk.volumes.keys()].map(volume => ({ node, volume })),
    )
  }

  #assertIn(places: readonly Place[], problem: string): void {
    const found = new Set(places.flatMap(writesIn))
    const lost = this.#containers.writes.filter(
      ({ id, service }) => !found.has(id) && !this.#removed.has(id) && !this.#isIgnored(service),
    )
    if (lost[0]) throw new Error(this.#describe(lost[0], problem, lost.length))
  }

  #describe(write: Write, problem: string, count: number): string {
    const text = ({ node, volume }: Place): string => `${volume} on ${node.id}`
    const copies = this.#everywhere().filter(place => writesIn(place).includes(write.id))
    const where = copies.length > 0 ? `; it is in ${copies.map(text).join(', ')}` : ''
    return `write ${write.id} of ${write.service} to ${text(write)} at ${write.atMs} ${problem} (${count} in all)${where}`
  }
}
