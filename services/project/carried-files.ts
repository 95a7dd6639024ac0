// Project files in a service's spec. A small tree is stored as one config per file and a tmpfs
// mount with entries. Any other tree is a tmpfs mount with the hash of a bundle.
import {
  type ConfigReference,
  type FileTargetInit,
  type Mount,
  MountType,
  type ServiceSpec,
} from '../../proto/index.ts'
import { STACK_LABEL } from './compose-project.ts'

export interface DeployedFiles {
  readonly target: string
  /** Undefined for a single small file. */
  readonly mount: Mount | undefined
  readonly configs: readonly ConfigReference[]
}

/** The prefix of the names of the configs that hold a stack's project files. */
export function fileConfigPrefix(stack: string): string {
  return `${stack.slice(0, 20)}_file-`
}

/** Returns the project files that a service has at a path in its container. */
export function deployedFiles(
  spec: ServiceSpec | null | undefined,
  target: string,
): DeployedFiles | undefined {
  const container = spec?.task?.container
  const mount = container?.mounts.find(each => each.target === target)
  if (!container || (mount && mount.type !== MountType.TMPFS)) return undefined
  if (mount?.bundle) return { target, mount, configs: [] }
  const prefix = fileConfigPrefix(spec.annotations?.labels[STACK_LABEL] ?? '')
  const configs = container.configs.filter(
    ({ configName, file }) =>
      configName.startsWith(prefix) &&
      (mount ? isBelow(file?.name ?? '', target) : file?.name === target),
  )
  return configs.length > 0 || mount?.entries.length ? { target, mount, configs } : undefined
}

/** Whether `path` is inside `dir`. Both paths must be normalized. */
export function isBelow(path: string, dir: string): boolean {
  return path.startsWith(`${dir}/`)
}

/** The absolute path at which a secret or config is mounted in the container. */
export function fileTarget(kind: 'secret' | 'config', file: FileTargetInit | null = null): string {
  const name = file?.name ?? ''
  return name.startsWith('/') ? name : `${kind === 'secret' ? '/run/secrets/' : '/'}${name}`
}

/** Whether the spec uses directory entries or writable configs. */
export function hasCarriedFileFields({ task }: ServiceSpec): boolean {
  const { mounts = [], configs = [] } = task?.container ?? {}
  return (
    mounts.some(({ entries }) => entries.length > 0) || configs.some(each => each.file?.writable)
  )
}

/**
 * Returns the container paths of the uploaded directories and files of which each node keeps a
 * writable copy.
 */
export function writableCopies({ task }: Pick<ServiceSpec, 'task'>): readonly string[] {
  const { mounts = [], configs = [] } = task?.container ?? {}
  const dirs = mounts.flatMap(each =>
    (each.entries.length > 0 || each.bundle !== '') && !each.readOnly ? each.target : [],
  )
  const files = configs.flatMap(({ file }) => (file?.writable ? file.name : []))
  return [...dirs, ...files.filter(name => !dirs.some(dir => isBelow(name, dir)))]
}

/**
 * Returns the spec with the entries of read-only directories removed, to match how it was stored by
 * release 0.2.
 */
export function withoutEntries(spec: ServiceSpec): ServiceSpec {
  const container = spec.task?.container
  if (!spec.task || !container) return spec
  const mounts = container.mounts.map(mount => (mount.readOnly ? { ...mount, entries: [] } : mount))
  return { ...spec, task: { ...spec.task, container: { ...container, mounts } } }
}

/**
 * Returns the mounts that would behave differently if their directory entries were dropped, because
 * they contain an empty directory, a directory with restricted permissions, a symlink or a nested
 * mount.
 */
export function mountsNeedingEntries({ task }: ServiceSpec): readonly Mount[] {
  const { mounts = [], configs = [] } = task?.container ?? {}
  return mounts.filter(({ target, entries }) =>
    entries.some(({ path, mode, linkTarget }) => {
      const dir = path === '.' ? target : `${target}/${path}`
      return (
        linkTarget !== '' ||
        (mode & 0o555) !== 0o555 ||
        !configs.some(({ file }) => isBelow(file?.name ?? '', dir)) ||
        mounts.some(other => isBelow(other.target, dir))
      )
    }),
  )
}
