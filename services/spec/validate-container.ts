import type { ContainerSpec } from '../../proto/index.ts'
import { Refusals } from '../../runtime/refusals.ts'
import { visitFields } from '../container/walk.ts'
import { joinedService, serviceOfMode } from '../model/joined.ts'
import { isLiveFile, SIGNALS, signalOf } from '../model/live-files.ts'
import type { Fail } from './check.ts'
import { isImageReference } from './image.ts'
import { IPC_SYSCTLS } from './kernel-words.ts'
import { validateMounts } from './validate-mounts.ts'

const PULL_POLICIES = ['', 'missing', 'always', 'never']
const NETWORK_MODES = ['', 'host', 'none']

/**
 * Checks a container (rows SV-13, SV-14 and the engine's own rules), so that no engine rejects the
 * task. An engine would refuse most errors only when it creates the container.
 */
export function validateContainer(container: ContainerSpec, path: string, fail: Fail): void {
  const { image, mounts } = container
  if (image === '') fail(`${path}.image`, 'image reference must be provided')
  if (!isImageReference(image)) fail(`${path}.image`, `"${image}" is not a valid repository/tag`)
  const refused = new Refusals()
  visitFields(container, ({ kind, check }, value, name) => {
    refused.run(() => {
      kind.check?.(value, `${path}.${name}`, fail)
      check?.(value, `${path}.${name}`, fail)
    })
  })
  refused.run(() => validateModes(container, path, fail))
  refused.run(() => validateMounts(mounts, `${path}.mounts`, fail))
  refused.run(() => validateFiles(container, path, fail))
  refused.run(() => validateOverlaps(container, path, fail))
  refused.run(() => validateLiveFiles(container, path, fail))
  refused.throwAny()
}

function validateModes(container: ContainerSpec, path: string, fail: Fail): void {
  const { ipcMode, networkMode, pull, shmSizeBytes, sysctls } = container
  if (!NETWORK_MODES.includes(networkMode) && !serviceOfMode(networkMode))
    fail(`${path}.networkMode`, `must be host or none, is "${networkMode}"`)
  validateJoining(container, path, fail)
  if (pull !== null && !PULL_POLICIES.includes(pull.policy))
    fail(`${path}.pull.policy`, `must be missing, always or never, is "${pull.policy}"`)
  if (ipcMode === 'host' && shmSizeBytes !== undefined)
    fail(`${path}.shmSizeBytes`, 'has no effect with ipc mode host: /dev/shm is the host’s')
  for (const key of Object.keys(sysctls)) validateSysctl(key, container, `${path}.sysctls`, fail)
}

/** A container joins one other container, and has that one's names when it has its network. */
function validateJoining(container: ContainerSpec, path: string, fail: Fail): void {
  const joined = joinedService(container)
  for (const mode of ['pidMode', 'ipcMode'] as const) {
    const other = serviceOfMode(container[mode])
    if (other !== undefined && other !== joined)
      fail(`${path}.${mode}`, `joins service ${other}, and the network mode service ${joined}`)
  }
  if (serviceOfMode(container.networkMode) === undefined) return
  const { hostname, hosts, dns } = container
  for (const [name, isGiven] of Object.entries({
    hostname: hostname !== '',
    hosts: hosts.length > 0,
    dns: dns !== null && Object.values(dns).some(({ length }) => length > 0),
  }))
    if (isGiven) fail(`${path}.${name}`, `is that of service ${joined}, whose network it joins`)
}

/**
 * Refuses kernel parameters that do not exist per container, because the runtime would refuse them
 * on every node.
 */
function validateSysctl(key: string, container: ContainerSpec, place: string, fail: Fail): void {
  if (!/^[a-zA-Z0-9_\-./]+$/.test(key)) fail(place, `"${key}" is not a kernel parameter`)
  // Other runtimes, e.g. with their own kernel, may accept more.
  if (container.runtime !== '') return
  const name = key.replaceAll('/', '.')
  const net = name.startsWith('net.')
  const ipc = IPC_SYSCTLS.has(name) || name.startsWith('fs.mqueue.')
  if (!net && !ipc && name !== 'kernel.domainname')
    fail(place, `"${key}" is the host's: the kernel does not keep it for each container`)
  if (net && container.networkMode === 'host')
    fail(place, `"${key}" cannot be set with network mode host: it would be the host's`)
  if (ipc && container.ipcMode === 'host')
    fail(place, `"${key}" cannot be set with ipc mode host: it would be the host's`)
}

/** A reference to a secret or config: the fields that both have. */
interface FileReference {
  readonly name: string
  readonly id: string
  readonly file: ContainerSpec['secrets'][number]['file']
}

function validateFiles(container: ContainerSpec, path: string, fail: Fail): void {
  validateReferences(
    'secret',
    container.secrets.map(({ secretName, secretId, file }) => ({
      name: secretName,
      id: secretId,
      file,
    })),
    `${path}.secrets`,
    fail,
  )
  validateReferences(
    'config',
    container.configs.map(({ configName, configId, file }) => ({
      name: configName,
      id: configId,
      file,
    })),
    `${path}.configs`,
    fail,
  )
}

/**
 * A file that changes while the container runs is a link to a directory of Skein's, which the
 * engine writes into the container's own file system.
 */
function validateLiveFiles(container: ContainerSpec, path: string, fail: Fail): void {
  const files = [
    ...container.secrets.map(
      ({ file }, i) => ({ kind: 'secret', file, at: `secrets[${i}]` }) as const,
    ),
    ...container.configs.map(
      ({ file }, i) => ({ kind: 'config', file, at: `configs[${i}]` }) as const,
    ),
  ]
  for (const { kind, file, at } of files) {
    if (!isLiveFile(file)) continue
    const where = `${path}.${at}.file.onChange`
    if (file?.onChange !== 'none' && !SIGNALS.includes(signalOf(file) ?? ''))
      fail(
        where,
        `must be none or signal:NAME with one of ${SIGNALS.join(', ')}, is "${file?.onChange}"`,
      )
    if (container.readOnly) fail(where, 'needs a container whose own file system is writable')
    const target = placeOf(kind, file?.name ?? '')
    const mount = container.mounts.find(each => target.startsWith(`${each.target}/`))
    if (mount) fail(where, `is not possible for a file below the mount ${mount.target}`)
  }
}

/**
 * Refuses targets that overlap: secrets, configs and mounts share one file system, so one would
 * hide the other.
 */
function validateOverlaps(container: ContainerSpec, path: string, fail: Fail): void {
  const mounts = new Set(container.mounts.map(mount => mount.target.replace(/(?<=.)\/+$/, '')))
  const secrets = new Map(
    container.secrets.map(({ file, secretName }) => [
      placeOf('secret', file?.name ?? ''),
      secretName,
    ]),
  )
  for (const [i, { file }] of container.secrets.entries())
    if (mounts.has(placeOf('secret', file?.name ?? '')))
      fail(`${path}.secrets[${i}]`, `target "${file?.name}" is the target of a mount too`)
  for (const [i, { file }] of container.configs.entries()) {
    const target = placeOf('config', file?.name ?? '')
    if (mounts.has(target))
      fail(`${path}.configs[${i}]`, `target "${file?.name}" is the target of a mount too`)
    const secret = secrets.get(target)
    if (secret !== undefined)
      fail(`${path}.configs[${i}]`, `target "${file?.name}" is the target of secret ${secret} too`)
  }
}

function placeOf(kind: 'secret' | 'config', name: string): string {
  return name.startsWith('/') ? name : `${kind === 'secret' ? '/run/secrets/' : '/'}${name}`
}

function validateReferences(
  kind: 'secret' | 'config',
  references: readonly FileReference[],
  path: string,
  fail: Fail,
): void {
  const owners = new Map<string, string>()
  for (const [i, { name, id, file }] of references.entries()) {
    const place = `${path}[${i}]`
    const shown = name === '' ? id : name
    if (shown === '') fail(place, `must name a ${kind}`)
    if (file === null || file.name === '') fail(`${place}.file.name`, 'a target must be given')
    const target = placeOf(kind, file.name)
    const other = owners.get(target)
    if (other !== undefined)
      fail(
        place,
        `${kind} references '${other}' and '${shown}' have a conflicting target: '${file.name}'`,
      )
    owners.set(target, shown)
    for (const field of ['uid', 'gid'] as const)
      if (!/^\d*$/.test(file[field]))
        fail(`${place}.file.${field}`, `must be a number, is "${file[field]}"`)
    if (file.mode > 0o7777) fail(`${place}.file.mode`, `${file.mode} is not a file mode`)
    if (file.writable && (kind === 'secret' || isLiveFile(file)))
      fail(`${place}.file.writable`, 'is only supported for configs without on_change')
  }
}
