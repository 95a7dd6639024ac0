// Makes the files that the agent mounts readable on engines that remap user IDs or use SELinux. The
// engine does both for Swarm's secrets (setupSecretDir in moby's daemon package), but neither for
// bind mounts.
import { StatusError } from '../../../runtime/errors.ts'
import type { Commands } from '../../tools/commands.ts'
import type { FileAccess, IdOffset } from '../files.ts'
import type { EngineAdapter, EngineInfo } from './adapter.ts'

const LABEL_TIMEOUT_MS = 30_000
const SHARED_LABEL = 'system_u:object_r:container_file_t:s0'

type SecurityInfo = Pick<EngineInfo, 'SecurityOptions' | 'DockerRootDir'>

export interface FileAccessDeps {
  readonly adapter: Pick<EngineAdapter, 'inspect'>
  readonly commands: Commands
  readonly info: () => Promise<SecurityInfo>
}

export function engineFileAccess(deps: FileAccessDeps): FileAccess {
  return {
    idOffset: async usernsMode => idOffset(await deps.info(), usernsMode),
    label: (containerId, paths) => labelFiles(deps, containerId, paths),
    share: path => shareFiles(deps, path),
  }
}

/**
 * Returns the host IDs of a container's root user, or undefined if its IDs are not remapped. The
 * API reports them only in the name of the data root, such as `/var/lib/docker/100000.100000`.
 * @throws StatusError FailedPrecondition if the engine remaps IDs but does not report them
 */
function idOffset(info: SecurityInfo, usernsMode: string): IdOffset | undefined {
  if (!hasOption(info, 'userns') || usernsMode === 'host') return undefined
  const offset = rootIds(info)
  if (offset) return offset
  throw new StatusError(
    'FailedPrecondition',
    `Docker Engine uses userns-remap, but its data root ${info.DockerRootDir} does not end with the remapped IDs, so the owner of secrets and configs cannot be set`,
  )
}

/** Returns the host IDs of a container's root user, or undefined if they are unknown. */
export function rootIds(info: SecurityInfo): IdOffset | undefined {
  if (!hasOption(info, 'userns')) return { uid: 0, gid: 0 }
  const [, uid, gid] = /\/(\d+)\.(\d+)\/?$/.exec(info.DockerRootDir ?? '') ?? []
  return uid === undefined ? undefined : { uid: Number(uid), gid: Number(gid) }
}

/**
 * Gives files the SELinux label of the container that mounts them, so that only this container can
 * read them. A file that is later replaced inside a labelled directory inherits the label's type.
 * @throws StatusError FailedPrecondition if the label cannot be set
 */
async function labelFiles(
  { adapter, commands, info }: FileAccessDeps,
  containerId: string,
  paths: readonly string[],
): Promise<void> {
  if (paths.length === 0 || !hasOption(await info(), 'selinux')) return
  const label = (await adapter.inspect(containerId))?.MountLabel
  if (label) await setLabel(commands, label, paths)
}

async function setLabel(
  commands: Commands,
  label: string,
  paths: readonly string[],
): Promise<void> {
  // -h and -P: a directory can contain symbolic links from the user, which must not be followed.
  const argv = ['chcon', '-R', '-P', '-h', '--', label, ...paths]
  const { code, stderr } = await commands.run(argv, undefined, LABEL_TIMEOUT_MS)
  if (code === 0) return
  throw new StatusError(
    'FailedPrecondition',
    `failed to set the SELinux label ${label} on the container's files: ${stderr.trim().slice(0, 300)}`,
  )
}

async function shareFiles({ commands, info }: FileAccessDeps, path: string): Promise<void> {
  if (hasOption(await info(), 'selinux')) await setLabel(commands, SHARED_LABEL, [path])
}

function hasOption({ SecurityOptions: options }: SecurityInfo, name: string): boolean {
  return options?.some(option => option.split(',')[0] === `name=${name}`) ?? false
}
