import { make } from '../../proto/codec.ts'
import { type ServiceSpec, v1 } from '../../proto/index.ts'
import type { Context } from '../context.ts'
import { registryAuth, storedCredentials } from '../registry-auth.ts'
import { resolveImage } from '../registry.ts'
import type { Flags } from '../spec/flags.ts'

/**
 * Adds the caller's credentials for the image to a spec when `--with-registry-auth` is given (swarm
 * row SF-50). Without the flag an update keeps the credentials that the managers have, which are
 * never shown and so cannot be sent back.
 */
export async function withRegistryAuth(
  context: Context,
  flags: Flags,
  spec: ServiceSpec,
): Promise<ServiceSpec> {
  return flags.bool('withRegistryAuth') === true ? withStoredAuth(context, spec) : spec
}

/** Adds the credentials that `docker login` stored for the image's registry, if there are any. */
export async function withStoredAuth(context: Context, spec: ServiceSpec): Promise<ServiceSpec> {
  const container = spec.task?.container
  if (spec.task === null || !container) return spec
  const auth = await registryAuth(context, container.image)
  if (auth === '') return spec
  const pull = { policy: container.pull?.policy ?? '', registryAuth: auth }
  return { ...spec, task: { ...spec.task, container: { ...container, pull } } }
}

/**
 * Pins the image to the current digest of its tag, and adds its platforms, when `--resolve-image`
 * is given (swarm row SF-51). Swarm does this without a flag. Here a service can be created while
 * the registry is unreachable; without the flag the managers resolve the tag.
 * @throws Failure when the registry does not answer
 */
export async function withResolvedImage(
  context: Context,
  flags: Flags,
  spec: ServiceSpec,
): Promise<ServiceSpec> {
  return flags.bool('resolveImage') === true ? pinnedImage(context, spec) : spec
}

/** Like withResolvedImage(), without the flag. @throws Failure when the registry does not answer */
export async function pinnedImage(context: Context, spec: ServiceSpec): Promise<ServiceSpec> {
  const container = spec.task?.container
  if (spec.task === null || !container) return spec
  const credentials = (await storedCredentials(context, container.image)) ?? {}
  // The operation stays open until the command has finished, which releases unread responses.
  const { signal } = context.scope.open()
  const { image, platforms } = await resolveImage(container.image, credentials, (url, init) =>
    fetch(url, {
      ...init,
      signal: AbortSignal.any([signal, ...(init?.signal ? [init.signal] : [])]),
    }),
  )
  const placement = {
    ...(spec.task.placement ?? make(v1.Placement, {})),
    platforms,
  }
  return { ...spec, task: { ...spec.task, placement, container: { ...container, image } } }
}
