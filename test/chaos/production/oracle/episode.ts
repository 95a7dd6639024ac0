// What the oracle observes, and what it is told about each step. Times are Unix milliseconds.
import type { ProcessId } from '../../../lab/processes.ts'
import type { App, FaultName, Step } from '../plan.ts'

export interface Period {
  readonly fromMs: number
  /** Infinity while the period lasts. */
  toMs: number
}

/** One run of a container, as its host's engine and kernel show it. */
export interface Container {
  readonly name: string
  readonly hostname: string
  readonly app: string
  readonly node: string
  readonly process: ProcessId
  readonly addresses: readonly string[]
  readonly greeting: string
  readonly alive: Period
  /** When the application was accepting requests. */
  readonly healthy: Period[]
}

export interface Request extends Period {
  readonly app: string
  readonly node: string
  readonly via: 'route' | 'port'
  /** Why the request failed, or '' if it succeeded. */
  readonly error: string
}

export interface InjectedFault extends Period {
  readonly kind: FaultName
  readonly node: string
  readonly peer: string
  /** When the repair began. A host has booted by `toMs`. */
  revertedMs: number
}

/** One step, from its start until the applications have settled. The sets contain `App.id`s. */
export class Episode {
  readonly fromMs: number
  /** Undefined for the first deploy. */
  readonly step: Step | undefined
  readonly before: readonly App[]
  /** The user changed or restarted these applications. */
  readonly changed = new Set<string>()
  /** The user made these applications unavailable. */
  readonly stopped = new Set<string>()
  /** The user removed all containers of these applications, as `docker compose down` does. */
  readonly removed = new Set<string>()
  /** The user moved or replaced the data of these applications. */
  readonly moved = new Set<string>()
  /** The user pushed a commit that makes these applications crash. */
  readonly crashed = new Set<string>()
  /** The user pushed a commit for these applications that the link's role does not permit. */
  readonly denied = new Set<string>()
  /** A deploy changed these applications, but the history shows no new revision. */
  readonly unrecorded = new Set<string>()
  /** The oracle has seen new containers of these applications. */
  readonly started = new Set<string>()
  /** The writes that the user discarded by restoring a backup. */
  readonly restored = new Map<string, Period>()
  /** From each release of a bad version of the step's application until that version was gone. */
  readonly badReleases: Period[] = []
  /** The containers that the fault itself killed. */
  readonly killed = new Set<Container>()
  /** The user removed a label that the step's application needs from this node. */
  unlabelled?: string
  drained?: string
  fault?: InjectedFault

  constructor(step: Step | undefined, before: readonly App[], fromMs: number) {
    this.step = step
    this.before = before
    this.fromMs = fromMs
  }
}

/** The promise that each check belongs to. */
export const CHECKS = {
  'records-lost': 'data is kept',
  'second-writer': 'data is kept',
  'backup-lost': 'data is kept',
  'schedule-lost': 'data is kept',
  'restore-failed': 'data is kept',
  'copy-failed': 'data is kept',
  'logs-lost': 'data is kept',
  'command-without-data': 'data is kept',
  'export-without-data': 'data is kept',
  'container-stopped': 'healthy work is left alone',
  'migration-disturbed': 'healthy work is left alone',
  'members-stopped': 'healthy work is left alone',
  'wrong-eviction': 'healthy work is left alone',
  'not-scaled': 'requests are served',
  'request-failed': 'requests are served',
  'peer-unreachable': 'requests are served',
  'not-recovered': 'requests are served',
  'wrong-version': 'status is true',
  'constraint-ignored': 'status is true',
  'copy-not-removed': 'status is true',
  'no-revision': 'status is true',
  'wrong-commit-outcome': 'status is true',
  'false-link-status': 'status is true',
  'false-replicas': 'status is true',
  'unreported-failure': 'status is true',
  'outage-without-alert': 'status is true',
  'alert-without-cause': 'status is true',
  'undeclared-connection': 'stacks are isolated',
} as const
export type PromiseName = (typeof CHECKS)[keyof typeof CHECKS]

export interface Violation {
  readonly check: keyof typeof CHECKS
  /** Undefined if the violation concerns the whole cluster. */
  readonly app?: App
  readonly evidence: string
}

export const covers = (period: Period, fromMs: number, toMs: number): boolean =>
  period.fromMs <= fromMs && toMs <= period.toMs

export const overlaps = (period: Period, fromMs: number, toMs: number): boolean =>
  period.fromMs <= toMs && fromMs <= period.toMs

export const timeOf = (ms: number): string => new Date(ms).toISOString().slice(11, 21)

/** Returns the step's fault, unless the applications must not notice it at all. */
export function disruptionOf({ fault }: Episode): InjectedFault | undefined {
  return fault?.kind === 'slow-disks' ? undefined : fault
}

export function isPoweredOff({ kind, node }: InjectedFault, name: string): boolean {
  if (kind === 'quorum-lost') return name !== node
  return (kind === 'reboot' || kind === 'power-cut') && name === node
}

/** Whether the user changed, restarted or moved the application in this step. */
export function isChanged({ id }: App, { changed, moved }: Episode): boolean {
  return changed.has(id) || moved.has(id)
}
