// Reads the stack whose images are promoted.
import {
  type ContainerSpec,
  DeployState,
  type ImageOrigin,
  type Service,
  type ServiceSpec,
} from '../../../../proto/index.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { serviceName } from '../../../../services/compose/stack.ts'
import { nameOf, specName } from '../../../../services/kinds/object-names.ts'
import { DEPLOY_STATES } from '../../../../services/release/deploy-outcome.ts'
import { effectiveService } from '../../../../services/release/rollout.ts'
import { isUpdating } from '../../../../services/release/update.ts'
import { hasFailedRevision } from '../../../../services/release/working-revision.ts'
import { newestRevisionOf, servicesOf } from '../../../revisions/stacks.ts'
import type { ReadTx } from '../../../state/store/types.ts'

export interface PromotionSource {
  readonly origin: ImageOrigin
  /** The service of the same name, by the name of the declared service. */
  readonly counterparts: ReadonlyMap<string, Service>
  /** Why its images cannot be regarded as tested. */
  readonly obstacles: readonly string[]
}

/** @throws StatusError NotFound if the stack `from` has no services */
export function readSource(
  tx: ReadTx,
  from: string,
  stack: string,
  specs: readonly ServiceSpec[],
): PromotionSource {
  const services = servicesOf(tx, from).filter(({ oneOff }) => !oneOff)
  if (services.length === 0 || tx.byName('stack', from)[0]?.removing)
    throw new StatusError('NotFound', `stack ${from} not found`)
  const byName = new Map(services.map(service => [nameOf(service), service]))
  const counterparts = new Map<string, Service>()
  for (const spec of specs) {
    const [found] = keysOf(stack, spec).flatMap(key => byName.get(serviceName(from, key)) ?? [])
    if (found) counterparts.set(specName(spec), found)
  }
  const { number: revision = 0, outcome } = newestRevisionOf(tx, from) ?? {}
  const obstacles =
    outcome && outcome.state !== DeployState.DEPLOY_SUCCEEDED
      ? [`revision ${revision} of stack ${from} has not succeeded (${stateText(outcome.state)})`]
      : [...counterparts.values()].flatMap(updateObstacle)
  return { origin: { stack: from, revision }, counterparts, obstacles }
}

/** A service that has fallen back, or that awaits a hook, does not run its newest spec. */
export function runningContainer(service: Service): ContainerSpec | undefined {
  return (effectiveService(service).spec ?? service.spec)?.task?.container ?? undefined
}

/** Returns the service's key in the file. If its name was shortened, only an alias has the key. */
function keysOf(stack: string, spec: ServiceSpec): readonly string[] {
  const name = specName(spec)
  const aliases = spec.task?.networks.flatMap(each => each.aliases) ?? []
  return [...aliases, name.slice(stack.length + 1)].filter(key => serviceName(stack, key) === name)
}

/** "Awaiting promotion" would read as if the stack were waiting for this very deploy. */
function stateText(state: DeployState): string {
  return state === DeployState.DEPLOY_AWAITING_PROMOTION
    ? 'it has a canary that has not been accepted yet'
    : DEPLOY_STATES[state]
}

/** An update outside of a deploy, such as `service update --image`, has no stack revision. */
function updateObstacle(service: Service): readonly string[] {
  if (hasFailedRevision(service)) return [`the last update of service ${nameOf(service)} failed`]
  return isUpdating(service) ? [`the update of service ${nameOf(service)} has not finished`] : []
}
