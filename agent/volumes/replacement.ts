// Replaces a volume's data on this node by renaming directories. Every step can be repeated after
// an interruption, because two marker files next to the workspace's data record the progress.
import { dirname } from 'node:path'
import type { VolumeSpec } from '../../proto/index.ts'
import { StatusError } from '../../runtime/errors.ts'
import { shellCommand } from '../../runtime/shell-script.ts'
import { SET_ASIDE_LABEL, setAsideName } from '../../services/model/set-aside.ts'
import { WORKSPACE_PREFIX } from '../../services/model/workspace-volume.ts'
import type { LocalEngineVolume } from './engine-volumes.ts'
import { markPath } from './marks.ts'
import { recordPath } from './seed/record.ts'
import { requireLocalVolume } from './transfer.ts'
import { requireUnused, runTool, type WorkspaceDeps, LONG_MS } from './workspace.ts'

/**
 * Marker file that contains the ID of the snapshot that has been fully restored into the workspace.
 */
const STAGED = 'staged'
/**
 * Marker file that is created after the original data has been moved out of the volume. If the file
 * exists, any data in the volume came from the restore.
 */
const CLEARED = 'cleared'
/**
 * Label that is set on a workspace (staging volume) if the target volume did not previously exist
 * on this node.
 */
const NEW_HERE = 'io.skein.move.created'
/** Marks a volume that has all of its data on disk. Markers are empty, so they need no blocks. */
export const COMPLETE = 'complete'
/** Maximum number of candidate names to try when creating the volume that stores replaced data. */
const NAMES_MAX = 10

/**
 * Moves the seed record from $3 to $4, then moves the directory $1 to $2, which must be empty or
 * missing. With this order, an interrupted script leaves the data in place, so both steps are
 * repeated.
 */
const MOVE = `if [ -d "$3" ]; then rm -rf "$4" && mv -T "$3" "$4"; fi && mv -T "$1" "$2" &&
  sync "$(dirname "$1")" "$(dirname "$2")"`
const MARK =
  'printf %s "$2" > "$1.new" && sync "$1.new" && mv -T "$1.new" "$1" && sync "$(dirname "$1")"'

export class Replacement {
  readonly #deps: WorkspaceDeps
  readonly #name: string
  readonly #moveId: string

  constructor(deps: WorkspaceDeps, name: string, moveId: string) {
    this.#deps = deps
    this.#name = name
    this.#moveId = moveId
  }

  /**
   * Fills the workspace (staging volume), unless an earlier attempt already did. The target volume
   * may remain in use during this step.
   * @param fill writes the data to an empty directory, syncs it, and returns the snapshot's ID
   * @returns the ID of the staged snapshot
   */
  async stage(fill: (path: string) => Promise<string>): Promise<string> {
    const { volumes } = this.#deps
    const target = await this.#target()
    const labels: LocalEngineVolume['labels'] = target ? {} : { [NEW_HERE]: 'true' }
    const workspace =
      (await volumes.inspect(this.#workspace)) ??
      (await volumes.create({ name: this.#workspace, labels, options: {} }))
    if (await this.#has(workspace, STAGED)) return this.#run('cat', marker(workspace, STAGED))
    await this.#clear(workspace)
    const snapshot = await fill(workspace.path)
    await this.#mark(workspace, STAGED, snapshot)
    return snapshot
  }

  /**
   * Moves the volume's current data to a separate volume and replaces it with the staged data.
   * @returns whether the volume had any data to preserve
   * @throws StatusError FailedPrecondition if a running container is using the volume
   */
  async swap(spec: VolumeSpec | null): Promise<boolean> {
    const { volumes } = this.#deps
    const workspace = await volumes.inspect(this.#workspace)
    if (!workspace || !(await this.#has(workspace, STAGED)))
      throw new StatusError('FailedPrecondition', 'the restored data was removed from the node')
    await requireUnused(volumes, this.#name)
    const labels = spec?.annotations?.labels ?? {}
    const target =
      (await this.#target()) ??
      (await volumes.create({ name: this.#name, labels, options: spec?.options ?? {} }))
    if (!(await this.#has(workspace, CLEARED))) {
      await this.#moveAside(target)
      await this.#run('rm', '-rf', recordPath(target.path))
      await this.#mark(workspace, CLEARED)
    }
    if (await this.#exists(workspace.path)) await moveData(this.#deps, workspace, target)
    const aside = await this.#aside()
    // The undoing of a stack's restore uses this volume as a checkpoint's copy.
    if (aside) await this.#mark(aside, COMPLETE)
    return aside !== undefined
  }

  /**
   * Undoes a complete or partial replacement of the volume's data, and removes the restored data.
   */
  async rollBack(): Promise<void> {
    const { volumes } = this.#deps
    const workspace = await volumes.inspect(this.#workspace)
    if (!workspace) return
    await this.#run('rm', '-f', marker(workspace, STAGED))
    const [target, aside] = [await volumes.inspect(this.#name), await this.#aside()]
    if (await this.#has(workspace, CLEARED)) {
      await requireUnused(volumes, this.#name)
      if (target) await this.#clear(target)
      await this.#run('rm', marker(workspace, CLEARED))
      await this.#run('sync', dirname(workspace.path))
    }
    if (aside && target) {
      if (await this.#hasData(aside)) await moveData(this.#deps, aside, target)
      else if (await this.#exists(recordPath(aside.path)))
        await this.#run('mv', '-T', recordPath(aside.path), recordPath(target.path))
      await removeVolume(this.#deps, aside)
    }
    if (target && NEW_HERE in workspace.labels && !(await this.#hasData(target)))
      await removeVolume(this.#deps, target)
    await removeVolume(this.#deps, workspace)
  }

  /**
   * Moves this node's copy of the data to a separate volume, because the volume has been moved to
   * another node or restored there.
   * @returns whether there was any data to move
   * @throws StatusError FailedPrecondition if a running container is using the volume
   */
  async setAside(): Promise<boolean> {
    const { volumes } = this.#deps
    await requireUnused(volumes, this.#name)
    const target = await volumes.inspect(this.#name)
    if (target) {
      // A cluster that is restored to an earlier time must not take what is left for data.
      await this.#run('rm', '-f', markPath(target.path))
      await this.#moveAside(target)
      await removeVolume(this.#deps, target)
    }
    return (await this.#aside()) !== undefined
  }

  /**
   * Removes the saved copy of the replaced data.
   * @returns true if the copy could not be removed because a container references it
   */
  async discardReplaced(): Promise<boolean> {
    const aside = await this.#aside()
    return aside !== undefined && !(await removeVolume(this.#deps, aside))
  }

  get #workspace(): string {
    return `${WORKSPACE_PREFIX}${this.#moveId}`
  }

  /**
   * Returns the target volume if it exists. Throws if the volume is backed by a host path, because
   * such a volume must not be replaced.
   */
  async #target(): Promise<LocalEngineVolume | undefined> {
    const { volumes } = this.#deps
    return (await volumes.inspect(this.#name)) && requireLocalVolume(volumes, this.#name)
  }

  async #aside(): Promise<LocalEngineVolume | undefined> {
    const found = await this.#deps.volumes.inspect(setAsideName(this.#name, this.#moveId))
    return found?.labels[SET_ASIDE_LABEL] === this.#name ? found : undefined
  }

  /**
   * Moves the volume's data to a separate volume. If an earlier attempt already saved data there,
   * the new data is saved under a different name.
   */
  async #moveAside(target: LocalEngineVolume): Promise<void> {
    if (!(await this.#hasData(target))) return
    const { volumes } = this.#deps
    const first = setAsideName(this.#name, this.#moveId)
    const labels = { [SET_ASIDE_LABEL]: this.#name }
    for (let number = 1; number <= NAMES_MAX; number++) {
      const name = number === 1 ? first : `${first}-${number}`
      const aside =
        (await volumes.inspect(name)) ?? (await volumes.create({ name, labels, options: {} }))
      if (aside.labels[SET_ASIDE_LABEL] !== this.#name) break
      if (!(await this.#hasData(aside))) return moveData(this.#deps, target, aside)
    }
    throw new StatusError(
      'FailedPrecondition',
      `volume name ${first} is already in use on the node`,
    )
  }

  async #clear({ path }: LocalEngineVolume): Promise<void> {
    await this.#run('rm', '-rf', recordPath(path))
    await this.#run('mkdir', '-p', path)
    await this.#run('find', path, '-mindepth', '1', '-delete')
  }

  async #mark(workspace: LocalEngineVolume, name: string, text = ''): Promise<void> {
    await this.#run(...shellCommand(MARK, marker(workspace, name), text))
  }

  async #has(workspace: LocalEngineVolume, name: string): Promise<boolean> {
    return (await this.#deps.hostFiles.kind(marker(workspace, name))) !== ''
  }

  async #exists(path: string): Promise<boolean> {
    return (await this.#deps.hostFiles.kind(path)) === 'directory'
  }

  async #hasData({ path }: LocalEngineVolume): Promise<boolean> {
    if (!(await this.#exists(path))) return false
    return (await this.#run('find', path, '-mindepth', '1', '-print', '-quit')) !== ''
  }

  #run(...argv: readonly string[]): Promise<string> {
    return runTool(this.#deps.commands, LONG_MS, argv)
  }
}

/** Moves a volume's data and seed record to a volume that has no data. */
export async function moveData(
  { commands }: WorkspaceDeps,
  { path: from }: LocalEngineVolume,
  { path: to }: LocalEngineVolume,
): Promise<void> {
  const paths = [from, to, recordPath(from), recordPath(to)]
  await runTool(commands, LONG_MS, shellCommand(MOVE, ...paths))
}

/**
 * Removes a volume. Its directory is recreated first, because the engine cannot remove a volume
 * whose directory is missing.
 * @returns false if a container references the volume
 */
export async function removeVolume(
  { commands, volumes }: WorkspaceDeps,
  { name, path }: LocalEngineVolume,
): Promise<boolean> {
  await runTool(commands, LONG_MS, ['mkdir', '-p', path])
  return volumes.remove(name)
}

function marker({ path }: LocalEngineVolume, name: string): string {
  return `${dirname(path)}/.skein-${name}`
}
