import { dirname } from 'node:path'
import { StatusError } from '../../runtime/errors.ts'
import type { HostFiles } from '../../runtime/host-files.ts'
import { shellCommand } from '../../runtime/shell-script.ts'
import type { Commands } from '../tools/commands.ts'
import { WORKSPACE_PREFIX } from '../../services/model/workspace-volume.ts'
import type { LocalEngineVolume, EngineVolumes } from './engine-volumes.ts'
import { markPath } from './marks.ts'
import { STAGING_DIRECTORY, hasRecord, recordPath } from './seed/record.ts'

export const QUICK_MS = 30_000
/**
 * Script that moves the new data into place. All steps run in one shell to minimize downtime,
 * because the volume's tasks are stopped at this point.
 */
const PUT_IN_PLACE = `rm -f "$1" && mv -T "$2" "$3" && rm -rf "$6" &&
  if [ -d "$5" ]; then mv -T "$5" "$6"; fi && sync "$4"`
/**
 * Label that is set on the workspace (staging volume) if the move also creates the target volume.
 */
const OWN_TARGET = 'io.skein.move.created'
/** Timeout for counting or removing millions of files, or for flushing a cache. */
export const LONG_MS = 3_600_000

export interface WorkspaceDeps {
  readonly volumes: EngineVolumes
  readonly commands: Commands
  readonly hostFiles: HostFiles
}

/**
 * Staging area for a volume move on the target node. Data is copied to a temporary volume (the
 * workspace). Once the copy is complete, the workspace's directory is renamed to become the target
 * volume's directory. If the workspace exists but its directory is missing, the rename has already
 * happened. If the managers were never notified of the rename, the next attempt moves the data back
 * to the workspace.
 */
export class Workspace {
  readonly #deps: WorkspaceDeps
  readonly #name: string
  readonly #moveId: string

  /** @param name the name of the volume to move */
  constructor(deps: WorkspaceDeps, name: string, moveId: string) {
    this.#deps = deps
    this.#name = name
    this.#moveId = moveId
  }

  /**
   * Returns the destination directory for the copy. Any data from earlier attempts at the move is
   * still in it.
   * @throws StatusError FailedPrecondition if the node already has a non-empty volume with the same
   * name
   */
  async prepare(): Promise<string> {
    const { volumes } = this.#deps
    const [target, found] = await this.#both()
    if (found && !(await this.#exists(found.path))) {
      if (target && (await hasRecord(this.#deps, target.path)))
        await this.#run(QUICK_MS, 'rm', '-rf', recordPath(target.path))
      if (target) await this.#run(QUICK_MS, 'mv', '-T', target.path, found.path)
      await this.#run(QUICK_MS, 'mkdir', '-p', target?.path ?? found.path)
    }
    if (target && !(await this.#isEmpty(target.path))) {
      const message = `this node already has a volume named ${this.#name} that contains other data, which may be newer; to use it instead, see: skein volume settle --help; otherwise, move its data to a volume with a different name, or remove it from the node`
      throw new StatusError('FailedPrecondition', message)
    }
    if (found) return found.path
    const labels: LocalEngineVolume['labels'] = target ? {} : { [OWN_TARGET]: 'true' }
    const { path } = await volumes.create({ name: this.#workspace, labels, options: {} })
    return path
  }

  /**
   * Creates the target volume, so that containers can be created before the data arrives. A marker
   * file prevents the engine from populating the volume from an image.
   */
  async reserve(volume: Pick<LocalEngineVolume, 'labels' | 'options'>): Promise<void> {
    const { volumes } = this.#deps
    const target =
      (await this.#unusedTarget()) ?? (await volumes.create({ ...volume, name: this.#name }))
    await this.#run(QUICK_MS, 'touch', this.#reservation(target))
  }

  /** Moves the flushed data and its seed record into the target volume. */
  async putInPlace(volume: Pick<LocalEngineVolume, 'labels' | 'options'>): Promise<void> {
    const [existing, found] = await this.#both()
    if (!found)
      throw new StatusError('Aborted', 'the copied data was removed before the operation finished')
    const target = existing ?? (await this.#deps.volumes.create({ ...volume, name: this.#name }))
    const paths = [this.#reservation(target), found.path, target.path, dirname(target.path)]
    const records = [recordPath(found.path), recordPath(target.path)]
    await this.#run(LONG_MS, ...shellCommand(PUT_IN_PLACE, ...paths, ...records))
  }

  /** Removes the data that a failed move copied into the workspace or the volume. */
  async undo(): Promise<void> {
    const found = await this.#deps.volumes.inspect(this.#workspace)
    if (!found) return
    const target = await this.#unusedTarget()
    if (target && !(await this.#exists(found.path))) await this.#empty(target)
    else if (target) {
      await this.#run(QUICK_MS, 'rm', '-f', this.#reservation(target))
      const isOurs = OWN_TARGET in found.labels && (await this.#isEmpty(target.path))
      if (isOurs) await this.#deps.volumes.remove(this.#name)
    }
    await this.finish()
  }

  /** Removes the workspace after a successful volume move. */
  async finish(): Promise<void> {
    const found = await this.#deps.volumes.inspect(this.#workspace)
    if (!found) return
    await this.#run(QUICK_MS, 'mkdir', '-p', found.path)
    await this.#deps.volumes.remove(this.#workspace)
  }

  /**
   * Removes the source data after a move. If stopped containers still reference the volume, it is
   * left empty instead of being removed.
   */
  async removeSource(): Promise<void> {
    const source = await this.#unusedTarget()
    if (source) await this.#empty(source)
  }

  get #workspace(): string {
    return `${WORKSPACE_PREFIX}${this.#moveId}`
  }

  #reservation({ path }: LocalEngineVolume): string {
    return `${path}/${this.#reserved}`
  }

  /** Name of the file that marks the volume as reserved. */
  get #reserved(): string {
    return `.${this.#workspace}`
  }

  /**
   * Returns the target volume and the workspace volume.
   * @throws StatusError see #unusedTarget
   */
  #both(): Promise<readonly [LocalEngineVolume | undefined, LocalEngineVolume | undefined]> {
    return Promise.all([this.#unusedTarget(), this.#deps.volumes.inspect(this.#workspace)])
  }

  /** @throws StatusError FailedPrecondition if a running container is using the volume */
  async #unusedTarget(): Promise<LocalEngineVolume | undefined> {
    const { volumes } = this.#deps
    const [target] = await Promise.all([
      volumes.inspect(this.#name),
      requireUnused(volumes, this.#name),
    ])
    return target
  }

  async #empty({ name, path }: LocalEngineVolume): Promise<void> {
    await this.#unmark(path)
    // Remove the seed record first. If the record outlived the files that it lists, it would look
    // as if containers had deleted them.
    await this.#run(LONG_MS, 'rm', '-rf', recordPath(path), `${dirname(path)}/${STAGING_DIRECTORY}`)
    await this.#run(LONG_MS, 'find', path, '-mindepth', '1', '-delete')
    await this.#deps.volumes.remove(name)
  }

  /** A cluster that is restored to a time before the move must not take what is left for data. */
  async #unmark(path: string): Promise<void> {
    await this.#run(QUICK_MS, 'rm', '-f', markPath(path))
  }

  async #exists(path: string): Promise<boolean> {
    return (await this.#deps.hostFiles.kind(path)) === 'directory'
  }

  async #isEmpty(path: string): Promise<boolean> {
    if (!(await this.#exists(path))) return true
    const isData = ['-mindepth', '1', '-not', '-name', this.#reserved]
    return (await this.#run(QUICK_MS, 'find', path, ...isData, '-print', '-quit')) === ''
  }

  async #run(limitMs: number, ...argv: readonly string[]): Promise<string> {
    return runTool(this.#deps.commands, limitMs, argv)
  }
}

/**
 * @throws StatusError FailedPrecondition if running containers are using the volume; the message
 * lists them
 */
export async function requireUnused(volumes: EngineVolumes, name: string): Promise<void> {
  const users = await volumes.running(name)
  if (users.length === 0) return
  const names = users.slice(0, 5).map(user => user.name)
  const message = `volume ${name} is in use by ${names.join(', ')}`
  throw new StatusError('FailedPrecondition', message)
}

/**
 * Runs a tool on the host and returns its output.
 * @throws StatusError Internal with the tool's error output if the tool fails
 */
export async function runTool(
  commands: Commands,
  limitMs: number,
  argv: readonly string[],
  input?: string,
): Promise<string> {
  const { code, stdout, stderr } = await commands.run(argv, input, limitMs)
  if (code === 0) return stdout
  throw new StatusError(
    'Internal',
    stderr.trim().split('\n')[0] || `${argv[0]} exited with code ${code}`,
  )
}
