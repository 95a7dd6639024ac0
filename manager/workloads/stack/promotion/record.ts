// Stores which images of the staged services were promoted, and adds that to the plan.
import type { PromotedImage, Service } from '../../../../proto/index.ts'
import { equal } from '../../../../runtime/equal.ts'
import { namesText } from '../../../../services/format/counted.ts'
import { referenceOf } from '../../../../services/docker/images/reference.ts'
import { isKnownVersion, mountedImageSpec } from '../../../../services/docker/images/version.ts'
import { isRecordOf } from '../../../../services/image/build-records.ts'
import {
  RECORDED_IMAGES_MAX,
  withRecordedImages,
} from '../../../../services/image/recorded-images.ts'
import { specName } from '../../../../services/kinds/object-names.ts'
import { shortName } from '../../../../services/spec/image.ts'
import { isChange } from '../../../../services/stack/steps.ts'
import type { Tx } from '../../../state/store/types.ts'
import type { DeclaredStack } from '../model/declared.ts'
import type { StackPlanBuilder } from '../model/plan.ts'
import type { ImageChoice, Promotion } from '../model/promotion.ts'

export function recordPromotion(tx: Tx, declared: DeclaredStack, plan: StackPlanBuilder): void {
  const { promotion, services } = declared
  if (!promotion) return
  const { origin } = promotion
  const byService = Map.groupBy(promotion.images, ({ service }) => service)
  for (const name of services.map(({ spec }) => specName(spec))) {
    const choices = byService.get(name) ?? []
    const [service] = tx.byName('service', name)
    const next = service && choices.reduce(withChoice, withoutBuilt(service, promotion))
    if (next && !equal(next, service)) tx.update('service', next)
    const step = plan.step({ kind: 'service', name })
    if (!origin || !step || !isChange(step) || choices.every(({ isKept }) => isKept)) continue
    const details = [`image from stack ${origin.stack}`]
    plan.add({ kind: 'service', name, details, routineDetails: details })
  }
  plan.warn(keptWarnings(promotion))
  if (!origin) return
  plan.remark(
    promotion.databases.map(name => `service ${name}: the image of a database is not promoted`),
  )
  plan.warn([
    ...promotion.unmatched.map(
      name => `service ${name}: its image is not promoted, because stack ${origin.stack} lacks it`,
    ),
    ...promotion.uncompared.map(
      name =>
        `service ${name}: its build arguments were not compared, because stack ${origin.stack} has no record of them`,
    ),
    ...promotion.obstacles.map(text => `the images are promoted although ${text}`),
  ])
}

/** A build can be identical to the promoted image, which is then the stack's own. */
function withoutBuilt(service: Service, { builtIds }: Promotion): Service {
  const isBuilt = ({ version }: PromotedImage): boolean => builtIds.includes(version?.id ?? '')
  if (!service.promotedImages.some(isBuilt)) return service
  return { ...service, promotedImages: service.promotedImages.filter(each => !isBuilt(each)) }
}

/** The service gets its own copy of every record, because the other stack may be removed. */
function withChoice(service: Service, choice: ImageChoice): Service {
  const { id, content, digest } = choice.pin
  const container = service.spec?.task?.container
  if (!container || !isKnownVersion(choice.pin)) return service
  const reference = referenceOf(mountedImageSpec(container, choice.name))
  const recorded = withRecordedImages(
    service,
    choice.records.map(each => ({ ...each, reference })),
  )
  const name = shortName(choice.requested.split('@')[0] ?? '')
  const isSame = (each: PromotedImage): boolean =>
    each.name === name && isRecordOf(each, choice.pin)
  if (service.promotedImages.some(each => isSame(each) && each.stack === choice.stack))
    return recorded
  const { stack, buildArguments } = choice
  const promotedImages = [
    ...service.promotedImages.filter(each => !isSame(each)),
    { name, version: { id, content, digest }, stack, ...(buildArguments && { buildArguments }) },
  ]
  return { ...recorded, promotedImages: promotedImages.slice(-RECORDED_IMAGES_MAX) }
}

function keptWarnings({ images }: Promotion): readonly string[] {
  const kept = images.filter(({ isKept }) => isKept)
  return [...Map.groupBy(kept, ({ stack }) => stack)].map(([stack, choices]) => {
    const services = namesText([...new Set(choices.map(({ service }) => service))])
    return `the images that ${services} received from stack ${stack} stay until you deploy with --build or --images-from`
  })
}
