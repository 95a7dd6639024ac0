import type { EncryptionStep } from '../../proto/index.ts'
import type { StatusError } from '../../runtime/errors.ts'
import type { NetworkPlan } from './plan/plan.ts'
import type { NetworkProblem } from './lasting-problems.ts'

export interface ReadyNetwork {
  readonly plan: NetworkPlan
  /** Names of the engine's networks, by subnet. */
  readonly engineNetworks: ReadonlyMap<string, string>
}

export interface PassResult {
  /** Networks that containers can join. */
  readonly ready: ReadonlyMap<string, ReadyNetwork>
  /** Networks that this node rejected because of their configuration. Retrying does not help. */
  readonly refused: ReadonlyMap<string, StatusError>
  /** Networks that could not be configured in this reconcile pass. */
  readonly failed: ReadonlyMap<string, StatusError>
  /** User-facing messages that describe all current problems. */
  readonly problems: readonly string[]
  /** The problems that concern one published port. */
  readonly portProblems: readonly NetworkProblem[]
  /** Whether the kernel state matches the tables for every network that was not rejected. */
  readonly programmed: boolean
  /** Why the WireGuard tunnel could not be set up. */
  readonly tunnelProblem?: string | undefined
  /** See NodeNetworks.encryptionSteps(). */
  readonly encryptionSteps: Readonly<Record<string, EncryptionStep>>
  readonly hostAddresses: readonly string[]
  /** Increases whenever a full pass rewrites the packet filter, as after it was flushed. */
  readonly filterRevision: number
  /** Whether another reconciliation pass should run soon to try to fix a problem. */
  readonly retry: boolean
}
