import type { ContainerSpecInit } from '../../../proto/index.ts'
import { readFields } from '../../container/walk.ts'
import { builtImage } from './build.ts'
import { commandLine } from './command-line.ts'
import { readEnv, readLabels } from './environment.ts'
import { readDevices, readSecurityOption } from './isolation.ts'
import { readJoining } from './joining.ts'
import type { ComposeReader } from '../reader/reader.ts'
import type { ComposeContext } from '../context.ts'

/** Reads the service keys that configure its containers, including keys that Swarm ignores. */
export function readContainer(
  name: string,
  service: ComposeReader,
  context: ComposeContext,
): ContainerSpecInit {
  const more = (key: string): readonly string[] =>
    (service.given(key)?.oneOrMore() ?? []).filter(text => text !== '')
  const dns = {
    nameservers: more('dns'),
    search: more('dns_search'),
    options: more('dns_opt'),
  }
  const pull = service.given('pull_policy')
  const hasDns = Object.values(dns).some(values => values.length > 0)
  const shm = service.get('ipc')?.text() === 'host' ? service.get('shm_size') : undefined
  shm?.remark('ignored because the container uses the host\'s /dev/shm with "ipc: host"')
  return {
    ...readFields(({ kind, compose }) => {
      const value = compose === undefined ? undefined : service.get(compose)
      if (shm !== undefined && compose === 'shm_size') return undefined
      return value && kind.compose?.(value)
    }),
    image: imageOf(name, service, context),
    labels: readLabels(service, context),
    command: readEntrypoint(service.get('entrypoint')),
    args: readCommand(service.get('command')),
    env: readEnv(service, context),
    user: userOf(service.get('user')?.text() ?? ''),
    ...(hasDns ? { dns } : {}),
    ...service.attempt(undefined, () => readDevices(service)),
    securityOptions:
      service.get('security_opt')?.each(item => readSecurityOption(item, context)) ?? [],
    ...(pull === undefined ? {} : { pull: { policy: pull.attempt('', () => pullPolicy(pull)) } }),
    ...joinedModes(service, context),
  }
}

/** Reads the `pid` and `ipc` modes if they join another service's namespace. */
function joinedModes(
  service: ComposeReader,
  context: ComposeContext,
): Pick<ContainerSpecInit, 'pidMode' | 'ipcMode'> {
  const modeOf = (key: string): string | undefined => {
    const mode = service.get(key)
    return mode?.attempt(undefined, () => readJoining(mode, context))
  }
  const [pidMode, ipcMode] = [modeOf('pid'), modeOf('ipc')]
  return { ...(pidMode && { pidMode }), ...(ipcMode && { ipcMode }) }
}

/**
 * Maps Compose pull policies to Skein's. `build` and the interval policies are meant for a single
 * host and are treated as `missing`.
 */
const PULL = {
  always: 'always',
  never: 'never',
  missing: 'missing',
  if_not_present: 'missing',
  build: 'missing',
  refresh: 'missing',
  daily: 'missing',
  weekly: 'missing',
}

function pullPolicy(reader: ComposeReader): string {
  return /^every_(?:\d+[wdhms])+$/.test(reader.text()) ? 'missing' : reader.choice(PULL)
}

/**
 * Returns the service's image name. A built image without a name uses the name that Compose would
 * generate.
 */
function imageOf(name: string, service: ComposeReader, context: ComposeContext): string {
  if (service.get('build') !== undefined) return builtImage(name, context)
  const image = service.get('image')?.text()
  if (image !== undefined) return image
  // The `provider` key has already been reported as unsupported.
  if (service.has('provider')) return ''
  return service.fail(`invalid image reference for service ${name}: no image specified`)
}

/**
 * Normalizes `${UID}:${GID}` when the variables are unset. An empty part means root, as in Docker
 * Engine.
 */
export function userOf(text: string): string {
  return text === ':' ? '' : text.replace(/^:/, '0:').replace(/:$/, '')
}

/** Reads a command that is written as a single string or as a list of arguments. */
export function readCommand(reader: ComposeReader | undefined): readonly string[] {
  if (reader === undefined) return []
  if (reader.isList) return reader.texts()
  const read = reader.attempt(undefined, () => reader.parsed(commandLine))
  if (read !== undefined && read.ignored !== '')
    reader.warn(
      `everything from "${read.ignored[0]}" on is ignored because it requires a shell; wrap the whole command in sh -c "…"`,
    )
  return read?.words ?? []
}

/**
 * Reads the entrypoint. An empty entrypoint becomes `['']`, which makes Docker Engine ignore the
 * image's entrypoint.
 */
export function readEntrypoint(reader: ComposeReader | undefined): readonly string[] {
  const found = readCommand(reader)
  return reader !== undefined && found.length === 0 ? [''] : found
}
