// Checks the arguments that a repository gives to `docker buildx build`. That program reads files
// itself, and shares its sandbox with the registry credentials and the Docker API's socket.
import { existsSync } from 'node:fs'
import type { ComposeBuild } from '../../services/compose/stack.ts'
import { Failure } from '../failure.ts'
import type { CheckoutFiles } from './checkout.ts'

/** Flags whose values do not refer to anything on the client. */
const PLAIN_FLAGS = new Set([
  '--add-host',
  '--allow',
  '--build-arg',
  '--label',
  '--network',
  '--no-cache-filter',
  '--platform',
  '--shm-size',
  '--tag',
  '--target',
])
const SWITCHES = new Set(['--no-cache', '--pull'])
// Buildx reads these values as CSV, so a comma or a quote could add a field.
const SECRET = /^id=[^,"\r\n]+,(src|env)=([^,"\r\n]+)$/
const REGISTRY_CACHE = /^(?:type=registry,ref=)?[\w./:@-]+$/

/** Whether the builder fetches the source. Buildx prefers a local directory with the same name. */
export function isRemoteSource(source: string): boolean {
  return /^(?:(?:https?|git|docker-image):\/\/|github\.com\/)/.test(source) && !existsSync(source)
}

/** @throws Failure if the build could use anything outside the checkout */
export function guardBuild(build: ComposeBuild, files: CheckoutFiles): void {
  const requirePath = (path: string): void =>
    path.startsWith('/') ? files.require(path) : reject(`the source "${path}"`)
  if (!isRemoteSource(build.context)) requirePath(build.context)
  const words = [...build.flags]
  for (let flag = words.shift(); flag !== undefined; flag = words.shift()) {
    if (SWITCHES.has(flag)) continue
    const value = words.shift() ?? ''
    const assigned = value.slice(value.indexOf('=') + 1)
    if (flag === '--file') files.require(value)
    else if (flag === '--build-context') {
      if (!isRemoteSource(assigned)) requirePath(assigned)
    } else if (flag === '--ssh') {
      if (!value.includes('=')) reject('an SSH agent')
      for (const key of assigned.split(',')) requirePath(key)
    } else if (flag === '--secret') {
      const [, kind, source = ''] = SECRET.exec(value) ?? reject(`the secret "${value}"`)
      if (kind === 'src') requirePath(source)
      else if (!Object.hasOwn(build.env ?? {}, source))
        throw new Failure(`the "${source}" variable of a build secret is not set`)
    } else if (flag === '--cache-from') {
      if (!REGISTRY_CACHE.test(value)) reject(`cache_from "${value}", which is not an image,`)
    } else if (flag === '--cache-to') {
      if (value !== 'type=inline') reject(`cache_to "${value}"`)
    } else if (!PLAIN_FLAGS.has(flag)) reject(flag)
  }
}

function reject(what: string): never {
  throw new Failure(`${what} is not supported by a Git link`)
}
