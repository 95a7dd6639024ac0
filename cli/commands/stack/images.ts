import { make } from '../../../proto/codec.ts'
import { type ServiceSpecInit, v1 } from '../../../proto/index.ts'
import { pinned } from '../../../services/compose/request/pinned.ts'
import type { Stack } from '../../../services/compose/stack.ts'
import type { Api } from '../../connection.ts'
import type { Context } from '../../context.ts'
import { choice } from '../../flags/values.ts'
import { pinnedImage } from '../image.ts'

const WHEN = ['always', 'changed', 'never'] as const

/** Description of `--resolve-image` for help texts. */
export const RESOLVE_IMAGE =
  "always: add the tag's digest to each image name; changed: only to changed names; never: do not check for newer pushes (default: check, and keep the names)"

/**
 * Resolves the stack's images as `--resolve-image` requests (swarm rows ST-01, ST-10). When the
 * file names the same image as the service's present spec, the service keeps its pinned image, so
 * that a repeated deploy restarts nothing.
 *
 * @param built images that this deploy builds; they replace a pinned one
 * @throws Failure for an unknown value, or when the registry does not answer
 */
export async function resolvedImages(
  context: Context,
  api: Api,
  stack: Stack,
  when: string | undefined,
  built: ReadonlySet<string>,
): Promise<Stack> {
  const wish = WHEN[choice('--resolve-image', when ?? 'never', WHEN)]
  const { services } = await api.control.listServices({})
  const present = new Map(services.map(each => [each.spec?.annotations?.name, each]))
  const resolved: (readonly [string, ServiceSpecInit])[] = []
  for (const [key, init] of stack.services) {
    const spec = make(v1.ServiceSpec, init)
    const isNew = wish === 'always' || built.has(spec.task?.container?.image ?? '')
    const kept = isNew ? undefined : pinned(spec, present.get(spec.annotations?.name))
    if (kept !== undefined) resolved.push([key, kept])
    else resolved.push([key, wish === 'never' ? init : await pinnedImage(context, spec)])
  }
  return { ...stack, services: new Map(resolved) }
}
