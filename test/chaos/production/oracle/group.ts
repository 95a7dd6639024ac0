// The group loses one member at a time, and a member starts without its data only after its node
// was lost.
import { MEMBERS, PREFERRED_MEMBER } from '../plan.ts'
import { fileIn, isHealthy } from './containers.ts'
import {
  type Container,
  type Episode,
  type InjectedFault,
  isPoweredOff,
  timeOf,
  type Violation,
} from './episode.ts'

/** A stop may have been decided this long before the managers noticed a fault. */
const UNNOTICED_MS = 20_000

export class GroupOracle {
  /** Identifies the version that was deployed last. Undefined if the plan has no group. */
  greeting: string | undefined
  readonly #records = new Map<string, string>()
  readonly #nodes = new Map<string, string>()

  /** Returns a violation for each member that does not run the current version exactly once. */
  problemsOf(running: readonly Container[]): readonly Violation[] {
    if (this.greeting === undefined) return []
    return MEMBERS.flatMap(name => {
      const own = running.filter(({ app }) => app === name)
      const { length } = own.filter(each => isHealthy(each) && each.greeting === this.greeting)
      const evidence = `${name} has ${own.length} containers; ${length} are healthy and up to date`
      return own.length === 1 && length === 1 ? [] : [{ check: 'not-recovered', evidence } as const]
    })
  }

  /** Checks that each member still has the records that it had at the previous call. */
  checkData(
    { fault, removed }: Episode,
    running: readonly Container[],
    read = fileIn,
  ): readonly Violation[] {
    return running.filter(isMember).flatMap(container => {
      const { app, name, node } = container
      const [earlier = '', records] = [this.#records.get(app), read(container, '/data/records')]
      this.#records.set(app, records)
      const wasLost = fault && mayLose(fault, this.#nodes.get(app))
      this.#nodes.set(app, node)
      const mayBeNew = removed.has(app) || (app === PREFERRED_MEMBER && wasLost)
      if (records !== '' && (mayBeNew || records.startsWith(earlier))) return []
      return [{ check: 'records-lost', evidence: `${name} on ${node} lacks its records` } as const]
    })
  }
}

export function checkMemberStops(
  episode: Episode,
  all: readonly Container[],
): readonly Violation[] {
  const { fault } = episode
  // A stop that was decided before the quorum was lost is completed at any later time.
  if (fault?.kind === 'quorum-lost') return []
  return all.filter(isMember).flatMap((container): readonly Violation[] => {
    const { app, alive, healthy, name, node } = container
    const atMs = healthy.at(-1)?.toMs ?? Infinity
    if (atMs < episode.fromMs || atMs === Infinity || episode.killed.has(container)) return []
    if (fault && isPoweredOff(fault, node) && alive.fromMs < fault.revertedMs) return []
    const evidence = `${name} on ${node} was stopped at ${timeOf(atMs)}`
    const isRequested = episode.changed.has(app) || episode.drained === node
    if (!isRequested)
      return episode.removed.has(app) || (fault && app === PREFERRED_MEMBER)
        ? []
        : [{ check: 'container-stopped', evidence }]
    const fromMs = fault ? atMs - UNNOTICED_MS : atMs
    const wasHealthy = (member: string): boolean =>
      all.some(
        each =>
          each.app === member &&
          each.healthy.some(period => period.fromMs <= atMs && period.toMs > fromMs),
      )
    const down = MEMBERS.find(member => member !== app && !wasHealthy(member))
    return down
      ? [{ check: 'members-stopped', evidence: `${evidence}, while ${down} was down` }]
      : []
  })
}

function mayLose({ kind, node, peer }: InjectedFault, name: string | undefined): boolean {
  return kind === 'quorum-lost' || name === node || (kind === 'link-cut' && name === peer)
}

const isMember = ({ app }: Container): boolean => MEMBERS.includes(app)
