// Reads the promoted images on the nodes. It asks only for exact versions, never for a name.
import type { ImageVersion } from '../../../proto/index.ts'
import { failedPrecondition } from '../../../runtime/errors.ts'
import type { InspectedImage } from '../../../services/docker/images/content.ts'
import { repositoryOf } from '../../../services/spec/image.ts'
import type { AgentStreamDeps } from '../../nodes/dispatcher/streams.ts'
import { inspectImageOnAllNodes } from '../../nodes/engines/engine-query.ts'
import { findCopies } from '../../nodes/engines/locate-image.ts'
import type { ImageChoice } from '../../workloads/stack/model/promotion.ts'
import type { ControlDeps } from '../deps.ts'
import { NODE_LIMIT_MS } from '../service/image-queries.ts'
import type { InspectedPin } from '../service/image-request.ts'

/**
 * @returns the images by service name, and then by their name in its spec
 * @throws StatusError FailedPrecondition if no node has a build that is to be promoted
 */
export async function inspectChoices(
  deps: ControlDeps,
  choices: readonly ImageChoice[],
): Promise<ReadonlyMap<string, ReadonlyMap<string, InspectedPin>>> {
  const { openStream } = deps
  const lookups = new Map<string, Promise<InspectedImage | undefined>>()
  const pins = new Map<string, Map<string, InspectedPin>>()
  await Promise.all(
    choices.map(async choice => {
      const { service, name, pin } = choice
      const image =
        openStream &&
        (await lookups.getOrInsertComputed(referenceTo(name, pin), () =>
          inspect({ ...deps, openStream }, choice),
        ))
      pins.getOrInsert(service, new Map()).set(name, { pin, image })
    }),
  )
  return pins
}

async function inspect(
  deps: ControlDeps & AgentStreamDeps,
  { service, name, pin, stack, isKept }: ImageChoice,
): Promise<InspectedImage | undefined> {
  const reference = referenceTo(name, pin)
  if (reference === '') return undefined
  const found = await inspectImageOnAllNodes(deps, reference, { limitMs: NODE_LIMIT_MS })
  const image = found.find(({ json }) => json)?.json as InspectedImage | undefined
  if (image || pin.digest !== '' || isKept) return image
  // A copy has another ID in the other kind of image store.
  const [copy] = (await findCopies(deps, '', pin)).copies
  if (copy) return copy.image
  throw failedPrecondition(
    `service ${service}: no ready node has the image that it would get from stack ${stack}; restore the node that has it, or deploy stack ${stack} again`,
  )
}

function referenceTo(name: string, { id, digest }: ImageVersion): string {
  return digest === '' ? id : `${repositoryOf(name)}@${digest}`
}
