// The client's part of promoting another stack's images. The leader makes every choice.
// @see docs/design/delivery.md#promotion
import { make } from '../../../proto/codec.ts'
import { type DeclaredBuild, v1 } from '../../../proto/index.ts'
import { failedPrecondition, hasCode } from '../../../runtime/errors.ts'
import { declaredArguments } from '../../image/build-arguments.ts'
import type { RequestOptions } from '../request/request.ts'
import type { Stack } from '../stack.ts'
import type { PlanQueries } from './queries.ts'

export interface PlannedPromotion {
  /** The declared short names of the images that need no build. */
  readonly images: ReadonlySet<string>
  readonly declaredBuilds: readonly DeclaredBuild[]
}

/** @throws StatusError if the leader would reject the promotion */
export async function planPromotion(
  stack: Stack,
  { imagesFrom, force = false }: Pick<RequestOptions, 'force' | 'imagesFrom'>,
  queries: PlanQueries,
): Promise<PlannedPromotion> {
  if (imagesFrom === undefined) return { images: new Set(), declaredBuilds: [] }
  const declaredBuilds = stack.builds.map(build => ({
    service: stack.services.get(build.service)?.annotations?.name ?? '',
    buildArguments: declaredArguments(build),
  }))
  const services = [...stack.services.values()]
  const request = { name: stack.name, imagesFrom, services, declaredBuilds, force }
  const { images } = await queries
    .planPromotion(make(v1.PlanPromotionRequest, request))
    .catch((error: unknown) => {
      // Such a manager would ignore the field, and deploy the stack's own images.
      if (!hasCode(error, 'Unimplemented')) throw error
      throw failedPrecondition('the managers are too old to promote images; run: skein upgrade')
    })
  return { images: new Set(images), declaredBuilds }
}
