import { make } from '../../proto/codec.ts'
import { type ServiceSpec, v1 } from '../../proto/index.ts'
import type { CommandContext } from '../context.ts'
import { registryAuth, storedCredentials } from '../registry-auth.ts'
import { resolveImage } from '../registry.ts'
import type { Flags } from '../spec/flags.ts'
import { stepImagesOf, withStepImages } from '../../services/release/pre-start.ts'
import { withRegistryAuth } from '../../services/spec/credentials.ts'

/**
 * Applies `--resolve-image` and `--with-registry-auth` to a spec. Without the latter, an update
 * keeps the credentials already stored on the managers. The API never returns those credentials, so
 * the client cannot resend them.
 */
export async function withImageFlags(
  context: CommandContext,
  flags: Flags,
  spec: ServiceSpec,
): Promise<ServiceSpec> {
  const pinned = flags.bool('resolveImage') === true ? await pinnedImage(context, spec) : spec
  return flags.bool('withRegistryAuth') === true ? withStoredAuth(context, pinned) : pinned
}

/** Adds the credentials that `docker login` stored for the registries of the spec's images. */
export async function withStoredAuth(
  context: CommandContext,
  spec: ServiceSpec,
): Promise<ServiceSpec> {
  const container = spec.task?.container
  if (spec.task === null || !container) return spec
  const auth = await registryAuth(context, container.image)
  const logins = new Map<string, string>()
  for (const { name } of stepImagesOf(container))
    logins.set(name, await registryAuth(context, name))
  const withSteps = withStepImages(container, image => ({
    ...image,
    registryAuth: logins.get(image.name) ?? '',
  }))
  const result = { ...spec, task: { ...spec.task, container: withSteps } }
  return auth === '' ? result : withRegistryAuth(result, auth)
}

/**
 * Pins the image to its tag's current digest and records the platforms that it supports. Swarm does
 * this by default. Skein's default is to let the managers resolve the image, so that a service can
 * be created while the registry is unreachable.
 * @throws Failure if the registry does not respond
 */
export async function pinnedImage(
  context: CommandContext,
  spec: ServiceSpec,
): Promise<ServiceSpec> {
  const container = spec.task?.container
  if (spec.task === null || !container) return spec
  const credentials = (await storedCredentials(context, container.image)) ?? {}
  // The scope is closed when the command finishes, which aborts any responses that were not fully
  // read.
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
