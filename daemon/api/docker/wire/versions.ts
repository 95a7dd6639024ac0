import { StatusError } from '../../../../runtime/errors.ts'
import { atLeast } from '../../../../services/docker/api-compat.ts'

/**
 * The range of supported API versions. A request path without a version prefix uses the newest
 * version.
 */
export const MAX_VERSION = '1.51'
export const MIN_VERSION = '1.24'
/**
 * The lowest API version that is advertised, even if the engines are older. Skein implements most
 * of the API itself, and current Docker CLIs reject servers below 1.44.
 */
const LEAST_OFFERED = '1.47'

/** The API versions that an engine supports. A field is '' if the engine does not report it. */
export interface EngineVersions {
  readonly apiVersion: string
  readonly minApiVersion: string
}

/**
 * Splits the API version prefix from a path. For example, `/v1.41/nodes` becomes `1.41` and
 * `/nodes`.
 * @throws StatusError InvalidArgument with Docker's error message for an unsupported version
 */
export function splitVersion(path: string): { readonly version: string; readonly rest: string } {
  const match = /^\/v(\d{1,4}\.\d{1,4})(\/.*)$/.exec(path)
  const [, version, rest] = match ?? []
  if (version === undefined || rest === undefined) return { version: MAX_VERSION, rest: path }
  if (!atLeast(MAX_VERSION, version)) {
    throw new StatusError(
      'InvalidArgument',
      `client version ${version} is too new. Maximum supported API version is ${MAX_VERSION}`,
    )
  }
  if (!atLeast(version, MIN_VERSION)) {
    throw new StatusError(
      'InvalidArgument',
      `client version ${version} is too old. Minimum supported API version is ${MIN_VERSION}, please upgrade your client to a newer version`,
    )
  }
  return { version, rest }
}

/** Clamps the client's API version to the range that the engine supports. */
export function versionFor(engine: EngineVersions | null | undefined, version: string): string {
  const { apiVersion = '', minApiVersion = '' } = engine ?? {}
  if (minApiVersion !== '' && !atLeast(version, minApiVersion)) return minApiVersion
  return apiVersion === '' || atLeast(apiVersion, version) ? version : apiVersion
}

/**
 * Returns the newest version that all engines support, clamped between LEAST_OFFERED and
 * MAX_VERSION.
 */
export function commonVersion(engines: readonly EngineVersions[]): string {
  const known = engines.map(({ apiVersion }) => apiVersion).filter(version => version !== '')
  const least = known.reduce((a, b) => (atLeast(a, b) ? b : a), MAX_VERSION)
  return atLeast(least, LEAST_OFFERED) ? least : LEAST_OFFERED
}
