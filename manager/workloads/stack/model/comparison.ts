import type { Service, ServiceSpec, StackStep } from '../../../../proto/index.ts'
import type { MemberGroup } from '../../../../services/group/group.ts'
import type { DeclaredStack } from './declared.ts'
import type { RecordedHandover } from './holdings.ts'
import type { ReadTx } from '../../../state/store/types.ts'

/** The declared services as they were before the deploy, by ID. A new service has no value. */
export type ServicesBefore = ReadonlyMap<string, Service | undefined>

/** Returns the declared services as the transaction has staged them. */
export function stagedServices(tx: ReadTx, before: ServicesBefore): readonly Service[] {
  return [...before.keys()].flatMap(id => tx.get('service', id) ?? [])
}

/** A service whose tasks the deploy replaces. */
export interface ServiceReplacement {
  /** The spec as the file declares it, without defaults. */
  readonly requested: ServiceSpec
  readonly before: Service
  readonly after: Service
}

/** The stack before a deploy. The transaction holds the stack as it is afterwards. */
export interface StackComparison {
  readonly declared: DeclaredStack
  /** All services of the stack, including those that an earlier deploy has pruned. */
  readonly stored: readonly Service[]
  /** Like `stored`, but without the services that an earlier deploy has pruned. */
  readonly earlier: readonly Service[]
  readonly groups: readonly MemberGroup[]
  readonly before: ServicesBefore
  readonly replaced: readonly ServiceReplacement[]
  readonly handovers: readonly RecordedHandover[]
  /** The specs of the declared services, as they are stored. */
  readonly specs: readonly ServiceSpec[]
  /** The steps that change a declared object, and therefore need a new revision. */
  readonly changes: readonly StackStep[]
}
