import type { ContainerSpec, FileTarget } from '../../proto/index.ts'
import { ErrorCollector } from '../../runtime/error-collector.ts'
import { visitFields } from '../container/walk.ts'
import { fileTarget } from '../project/carried-files.ts'
import { joinedService, serviceOfMode } from '../service/joined.ts'
import { isLiveFile, SIGNALS, signalOf } from '../project/live-files.ts'
import type { FailValidation } from './check.ts'
import { isImageReference } from './image.ts'
import { IPC_SYSCTLS } from './kernel-names.ts'
import { validateMounts } from './validate-mounts.ts'

const PULL_POLICIES = ['', 'missing', 'always', 'never']
const NETWORK_MODES = ['', 'host', 'none']

/**
 * Validates a container spec against the rules of Swarm and Docker Engine. Without this check, most
 * of these errors would be detected only when the engine creates the container.
 */
export function validateContainer(
  container: ContainerSpec,
  path: string,
  fail: FailValidation,
): void {
  const { image, mounts } = container
  if (image === '') fail(`${path}.image`, 'image reference must be provided')
  if (!isImageReference(image)) fail(`${path}.image`, `"${image}" is not a valid repository/tag`)
  const rejected = new ErrorCollector()
  visitFields(container, ({ kind, check }, value, name) => {
    rejected.run(() => {
      kind.check?.(value, `${path}.${name}`, fail)
      check?.(value, `${path}.${name}`, fail)
    })
  })
  rejected.run(() => validateModes(container, path, fail))
  rejected.run(() => validateMounts(mounts, `${path}.mounts`, fail))
  const files = filesOf(container, path)
  rejected.run(() => validateFiles(files, fail))
  rejected.run(() => validateOverlaps(files, container, fail))
  rejected.run(() => validateLiveFiles(files, container, fail))
  rejected.throwAny()
}

function validateModes(container: ContainerSpec, path: string, fail: FailValidation): void {
  const { ipcMode, networkMode, pull, shmSizeBytes, sysctls } = container
  if (!NETWORK_MODES.includes(networkMode) && !serviceOfMode(networkMode))
    fail(`${path}.networkMode`, `must be host or none, got "${networkMode}"`)
  validateJoining(container, path, fail)
  if (pull !== null && !PULL_POLICIES.includes(pull.policy))
    fail(`${path}.pull.policy`, `must be missing, always or never, got "${pull.policy}"`)
  if (ipcMode === 'host' && shmSizeBytes !== undefined)
    fail(
      `${path}.shmSizeBytes`,
      "has no effect with ipc mode host, because the container uses the host's /dev/shm",
    )
  for (const key of Object.keys(sysctls)) validateSysctl(key, container, `${path}.sysctls`, fail)
}

/**
 * A container can join the namespaces of only one other container. If it joins the network
 * namespace, it also uses that container's host name and DNS settings.
 */
function validateJoining(container: ContainerSpec, path: string, fail: FailValidation): void {
  const joined = joinedService(container)
  for (const mode of ['pidMode', 'ipcMode'] as const) {
    const other = serviceOfMode(container[mode])
    if (other !== undefined && other !== joined)
      fail(
        `${path}.${mode}`,
        `cannot join service ${other}, because the container already joins service ${joined}`,
      )
  }
  if (serviceOfMode(container.networkMode) === undefined) return
  const { hostname, hosts, dns } = container
  for (const [name, isGiven] of Object.entries({
    hostname: hostname !== '',
    hosts: hosts.length > 0,
    dns: dns !== null && Object.values(dns).some(({ length }) => length > 0),
  }))
    if (isGiven)
      fail(
        `${path}.${name}`,
        `cannot be set, because the container uses the network namespace of service ${joined}`,
      )
}

/**
 * Rejects kernel parameters that are not namespaced, because the container runtime would reject
 * them on every node.
 */
function validateSysctl(
  key: string,
  container: ContainerSpec,
  place: string,
  fail: FailValidation,
): void {
  if (!/^[a-zA-Z0-9_\-./]+$/.test(key)) fail(place, `"${key}" is not a kernel parameter`)
  // Other container runtimes, such as those that run their own kernel, may accept additional kernel
  // parameters.
  if (container.runtime !== '') return
  const name = key.replaceAll('/', '.')
  const net = name.startsWith('net.')
  const ipc = IPC_SYSCTLS.has(name) || name.startsWith('fs.mqueue.')
  if (!net && !ipc && name !== 'kernel.domainname')
    fail(place, `"${key}" is not namespaced by the kernel, so it cannot be set for a container`)
  if (net && container.networkMode === 'host')
    fail(
      place,
      `"${key}" cannot be set with network mode host, because it would change the host's setting`,
    )
  if (ipc && container.ipcMode === 'host')
    fail(
      place,
      `"${key}" cannot be set with ipc mode host, because it would change the host's setting`,
    )
}

/** The fields common to secret references and config references. */
interface FileReference {
  readonly kind: 'secret' | 'config'
  readonly name: string
  readonly id: string
  readonly file: FileTarget | null
  /** The file's absolute path in the container. */
  readonly target: string
  /** The reference's path in the spec. */
  readonly place: string
}

/** Returns the container's secrets, followed by its configs. */
function filesOf({ secrets, configs }: ContainerSpec, path: string): readonly FileReference[] {
  return [
    ...secrets.map(({ secretName: name, secretId: id, file }, i): FileReference => {
      const target = fileTarget('secret', file)
      return { kind: 'secret', name, id, file, target, place: `${path}.secrets[${i}]` }
    }),
    ...configs.map(({ configName: name, configId: id, file }, i): FileReference => {
      const target = fileTarget('config', file)
      return { kind: 'config', name, id, file, target, place: `${path}.configs[${i}]` }
    }),
  ]
}

/**
 * Validates live-updated secrets and configs. Each one is a symlink that the engine writes to the
 * container's root file system and that points into a Skein-managed directory.
 */
function validateLiveFiles(
  files: readonly FileReference[],
  container: ContainerSpec,
  fail: FailValidation,
): void {
  for (const { file, target, place } of files) {
    if (!isLiveFile(file)) continue
    const where = `${place}.file.onChange`
    if (file?.onChange !== 'none' && !SIGNALS.includes(signalOf(file) ?? ''))
      fail(
        where,
        `must be none or signal:NAME, where NAME is one of ${SIGNALS.join(', ')}; got "${file?.onChange}"`,
      )
    if (container.readOnly) fail(where, 'requires a writable root file system')
    const mount = container.mounts.find(each => target.startsWith(`${each.target}/`))
    if (mount) fail(where, `is not supported for a file inside the mount ${mount.target}`)
  }
}

/**
 * Rejects overlapping targets. Secrets, configs and mounts share one file system, so one would hide
 * the other.
 */
function validateOverlaps(
  files: readonly FileReference[],
  container: ContainerSpec,
  fail: FailValidation,
): void {
  const mounts = new Set(container.mounts.map(mount => mount.target.replace(/(?<=.)\/+$/, '')))
  const secrets = new Map<string, string>()
  for (const { kind, name, file, target, place } of files) {
    if (mounts.has(target)) fail(place, `target "${file?.name}" is also the target of a mount`)
    if (kind === 'secret') secrets.set(target, name)
    else if (secrets.has(target))
      fail(place, `target "${file?.name}" is also the target of secret ${secrets.get(target)}`)
  }
}

function validateFiles(files: readonly FileReference[], fail: FailValidation): void {
  const owners = { secret: new Map<string, string>(), config: new Map<string, string>() }
  for (const { kind, name, id, file, target, place } of files) {
    const shown = name === '' ? id : name
    if (shown === '') fail(place, `must specify a ${kind}`)
    if (file === null || file.name === '') fail(`${place}.file.name`, 'a target is required')
    const other = owners[kind].get(target)
    if (other !== undefined)
      fail(
        place,
        `${kind} references '${other}' and '${shown}' have a conflicting target: '${file.name}'`,
      )
    owners[kind].set(target, shown)
    for (const field of ['uid', 'gid'] as const)
      if (!/^\d*$/.test(file[field]))
        fail(`${place}.file.${field}`, `must be a number, got "${file[field]}"`)
    if (file.mode > 0o7777) fail(`${place}.file.mode`, `${file.mode} is not a valid file mode`)
    if (file.writable && (kind === 'secret' || isLiveFile(file)))
      fail(`${place}.file.writable`, 'is only supported for configs without on_change')
  }
}
