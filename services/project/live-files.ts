import type { ContainerSpec, TaskSpec } from '../../proto/index.ts'

// Live files are secrets and configs that are updated in a running container without restarting it.

type File = ContainerSpec['secrets'][number]['file']

/** Signals that may be sent to a container when a live file changes, without the SIG prefix. */
export const SIGNALS = ['HUP', 'USR1', 'USR2', 'WINCH', 'INT', 'QUIT', 'TERM', 'CONT', 'ALRM']

export function isLiveFile(file: File): boolean {
  return file !== null && file.onChange !== ''
}

/**
 * The signal to send to the container after the file is replaced, or undefined if none is
 * configured.
 */
export function signalOf(file: File): string | undefined {
  return /^signal:(?:SIG)?(\w+)$/.exec(file?.onChange ?? '')?.[1]
}

/**
 * Returns the spec without the IDs and names of its live secrets and configs. If two specs are
 * equal once these are removed, switching between them does not require a new container.
 */
export function withoutLiveFiles(task: TaskSpec): TaskSpec {
  const { container } = task
  if (!container || !hasLiveFiles(container)) return task
  return {
    ...task,
    container: {
      ...container,
      secrets: container.secrets.map(each =>
        isLiveFile(each.file) ? { ...each, secretId: '', secretName: '' } : each,
      ),
      configs: container.configs.map(each =>
        isLiveFile(each.file) ? { ...each, configId: '', configName: '' } : each,
      ),
    },
  }
}

export function hasLiveFiles({ secrets, configs }: ContainerSpec): boolean {
  return [...secrets, ...configs].some(({ file }) => isLiveFile(file))
}

/** The IDs of the container's live secrets and configs, in order. */
export function liveIds(container: ContainerSpec | null | undefined): readonly string[] {
  return liveFiles(container).map(({ id }) => id)
}

/**
 * Returns the signals to send to a container to notify it that its live-updated secrets or configs
 * have changed.
 * @param before the spec of the files that the container currently has, or undefined if unknown
 */
export function liveSignals(
  before: ContainerSpec | null | undefined,
  after: ContainerSpec,
): ReadonlySet<string> {
  const known = before ? liveIds(before) : []
  const changed = liveFiles(after).filter(({ id }, index) => id !== known[index])
  return new Set(changed.flatMap(({ file }) => signalOf(file) ?? []))
}

function liveFiles(
  container: ContainerSpec | null | undefined,
): readonly { readonly id: string; readonly file: File }[] {
  const { secrets = [], configs = [] } = container ?? {}
  return [
    ...secrets.map(({ secretId: id, file }) => ({ id, file })),
    ...configs.map(({ configId: id, file }) => ({ id, file })),
  ].filter(({ file }) => isLiveFile(file))
}
