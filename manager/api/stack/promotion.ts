// Promotes images from one stack to another, as a part of a deploy.
// @see docs/design/delivery.md#promotion
import type {
  DeployStackRequest,
  PlanPromotionRequest,
  PlanPromotionResponse,
} from '../../../proto/index.ts'
import type { Caller } from '../../../proto/service.ts'
import { equal } from '../../../runtime/equal.ts'
import { StatusError, failedPrecondition } from '../../../runtime/errors.ts'
import { imagesOfSpec } from '../../../services/image/image-names.ts'
import { checkObjectName } from '../../../services/kinds/names.ts'
import { specName } from '../../../services/kinds/object-names.ts'
import { shortName } from '../../../services/spec/image.ts'
import { principalOf } from '../../access/principal.ts'
import { requirePermission } from '../../access/require.ts'
import { servicesOf } from '../../revisions/stacks.ts'
import { requireUpgraded } from '../../state/peer-release.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { type DeclaredStack, PARTS_MAX } from '../../workloads/stack/model/declared.ts'
import type { Promotion } from '../../workloads/stack/model/promotion.ts'
import { type PromotionRequest, choosePromotion } from '../../workloads/stack/promotion/choose.ts'
import { withChosenNames } from '../../workloads/stack/promotion/names.ts'
import type { ControlDeps } from '../deps.ts'
import type { DeployBuilds } from '../service/image-request.ts'
import { promotionFacts } from './plan-facts.ts'
import { inspectChoices } from './promoted-images.ts'

export interface PreparedPromotion {
  /** The stack, with the names under which it runs the promoted images. */
  readonly declared: DeclaredStack
  readonly pins: NonNullable<DeployBuilds['promoted']>
  /**
   * Decides again. Call it in the deploy's transaction.
   * @throws StatusError Aborted if the decision has changed, or as preparePromotion() does
   */
  confirm(tx: ReadTx): void
}

/**
 * Chooses the images that a deploy takes from another stack, or keeps from an earlier promotion.
 * @throws StatusError PermissionDenied, NotFound, or FailedPrecondition with each obstacle
 */
export async function preparePromotion(
  deps: ControlDeps,
  { imagesFrom, declaredBuilds: builds, declaredImages, builtImages, force }: DeployStackRequest,
  declared: DeclaredStack,
  caller: Caller,
): Promise<PreparedPromotion> {
  const { name: stack, services } = declared
  const from = imagesFrom || undefined
  const hasPromoted = (tx: ReadTx): boolean =>
    servicesOf(tx, stack).some(({ promotedImages }) => promotedImages.length > 0)
  if (from === undefined && !deps.store.view(hasPromoted))
    return { declared, pins: new Map(), confirm: () => undefined }
  const specs = services.map(({ spec }) => spec)
  const request = { stack, specs, from, builds, declaredImages, builtImages }
  const decide = (tx: ReadTx): Promotion => decidePromotion(deps, tx, request, caller, force)
  const promotion = deps.store.view(decide)
  const pins = await inspectChoices(deps, promotion.images)
  const choices = Map.groupBy(promotion.images, ({ service }) => service)
  const renamed = services.map(each => ({
    ...each,
    spec: withChosenNames(each.spec, choices.get(specName(each.spec)) ?? []),
  }))
  return {
    declared: { ...declared, services: renamed, promotion, imagesFrom: promotion.origin },
    pins,
    confirm(tx) {
      if (equal(promotionFacts(decide(tx)), promotionFacts(promotion))) return
      throw new StatusError(
        'Aborted',
        `the images of stack ${from ?? stack} changed during this deploy; deploy again`,
      )
    },
  }
}

/**
 * Rejects a promotion before the client builds or copies anything.
 * @throws StatusError as preparePromotion() does
 */
export async function planPromotion(
  deps: ControlDeps,
  {
    name: stack,
    imagesFrom: from,
    services: specs,
    declaredBuilds: builds,
    force,
  }: PlanPromotionRequest,
  caller: Caller,
): Promise<PlanPromotionResponse> {
  checkObjectName(stack, 'stack')
  if (specs.length > PARTS_MAX)
    throw new StatusError('InvalidArgument', `too many services (the limit is ${PARTS_MAX})`)
  const request = { stack, specs, from, builds, declaredImages: {}, builtImages: {} }
  const { images } = deps.store.view(tx => decidePromotion(deps, tx, request, caller, force))
  const promoted = images.filter(({ isKept }) => !isKept)
  const uses = new Set(promoted.map(({ service, requested }) => `${service} ${requested}`))
  const others = specs.flatMap(spec =>
    imagesOfSpec(spec).filter(image => !uses.has(`${specName(spec)} ${image}`)),
  )
  const names = new Set(promoted.map(({ requested }) => shortName(requested)))
  return { images: [...names.difference(new Set(others.map(shortName)))] }
}

function decidePromotion(
  { clock }: ControlDeps,
  tx: ReadTx,
  request: PromotionRequest,
  { person }: Caller,
  force: boolean | undefined,
): Promotion {
  const { stack, from } = request
  if (from !== undefined) {
    checkObjectName(from, 'stack')
    if (from.toLowerCase() === stack.toLowerCase())
      throw new StatusError('InvalidArgument', `stack ${stack} cannot take images from itself`)
    const user = person && principalOf(tx, person.credentialId, clock.now())
    if (user) requirePermission(user, 'deploy', from, `stack ${from}`)
    requireUpgraded(tx.list('node'), 'promoting images')
  }
  const promotion = choosePromotion(tx, request)
  if (!force) requireNoObstacles(promotion.obstacles)
  return promotion
}

function requireNoObstacles(obstacles: readonly string[]): void {
  if (obstacles.length === 0) return
  throw failedPrecondition(
    `${obstacles.join('\n')}; to promote the images anyway, deploy with --force`,
  )
}
