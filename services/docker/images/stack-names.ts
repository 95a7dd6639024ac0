// Determines which stacks an image name could belong to. This module performs no I/O.
import { isImageReference, registryHost, repositoryOf, shortName } from '../../spec/image.ts'

/** Docker Official Images whose names could be mistaken for the STACK-SERVICE pattern. */
const OFFICIAL: ReadonlySet<string> = new Set([
  'api-firewall',
  'buildpack-deps',
  'eclipse-mosquitto',
  'eclipse-temurin',
  'express-gateway',
  'hello-world',
  'ibm-semeru-runtimes',
  'mongo-express',
  'nats-streaming',
  'open-liberty',
  'php-zendserver',
  'websphere-liberty',
])

/**
 * Returns the stacks that an image name could belong to, longest stack name first. The image name
 * must have the form `STACK-NAME`, `STACK_NAME` or `[REGISTRY/]STACK/NAME`. The result is empty for
 * IDs, digests and names such as `redis`.
 */
export function stacksOfImage(image: string): readonly string[] {
  if (!isImageReference(image) || image.includes('@')) return []
  const repository = repositoryOf(image)
  const path = repository.split('/')
  const hasHost = registryHost(repository) !== '' || path[0]?.endsWith('.docker.io') === true
  const [first = '', ...rest] = hasHost ? path.slice(1) : path
  if (rest.length > 0) return first === 'library' ? [] : [first]
  if (hasHost || OFFICIAL.has(first)) return []
  return [...first.matchAll(/[-_]/g)].map(({ index }) => first.slice(0, index)).toReversed()
}

/**
 * Returns the name under which a stack builds and runs an image that its file declares. The result
 * has no slash, so that no account on Docker Hub can publish an image with that name.
 */
export function stackImageName(stack: string, image: string): string {
  const repository = repositoryOf(image)
  const tag = shortName(image.split('@')[0] ?? '').slice(repository.length)
  const flat = repository.replaceAll('/', '__').replaceAll(':', '-')
  return `${stack}_${flat}`.toLowerCase() + (tag === ':latest' ? '' : tag)
}
