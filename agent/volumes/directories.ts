// Presents host paths as volumes for the duration of one move or backup. Their contents are
// never changed, but a backup updates the access time of changed files (see restic/read.ts).
import { hash } from 'node:crypto'
import { basename } from 'node:path'
import { StatusError } from '../../runtime/errors.ts'
import { shellCommand } from '../../runtime/shell-script.ts'
import { LONG_MS, QUICK_MS, runTool } from '../tools/run-tool.ts'
import type { BackupDeps } from './backup.ts'
import type { EngineVolumes, LocalEngineVolume } from './engine-volumes.ts'

/**
 * Copies the file $1 to $2/data/$3. It is flushed first, because writes to a memory-mapped file
 * only update its modification time after a flush.
 */
const STAGE = `mkdir -p -m 700 "$2" && mkdir -p -m 755 "$2/data" && sync "$1" &&
  cp -aT --reflink=auto --remove-destination "$1" "$2/data/$3"`

/**
 * Runs `work` with dependencies in which the given volumes refer to host paths. A path that is a
 * single file appears as a directory with a copy of that file.
 * @param paths host paths by volume name
 * @param purpose distinguishes operations that run concurrently, which each need their own copy
 */
export async function withDirectories<Deps extends BackupDeps, T>(
  deps: Deps,
  paths: ReadonlyMap<string, string>,
  work: (deps: Deps) => Promise<T>,
  purpose = '',
): Promise<T> {
  if (paths.size === 0) return work(deps)
  const { commands, hostFiles, hostPaths, volumes: engine } = deps
  const staged = new Set<string>()
  const describe = async (name: string, given: string): Promise<LocalEngineVolume> => {
    const located = await hostPaths.locate(given)
    const kind = await hostFiles.kind(located)
    if (kind !== 'file' && kind !== 'directory')
      throw new StatusError('NotFound', `this node has no file or directory at ${given}`)
    // `find` and `du` would not follow a symbolic link.
    const path = (await runTool(commands, QUICK_MS, ['realpath', '--', located])).slice(0, -1)
    const volume = { name, driver: 'local', path, labels: {}, options: {}, isHostPath: true }
    if (kind === 'directory') return volume
    const suffix = hash('sha256', purpose).slice(0, 8)
    const staging = `${deps.stateDir}/staged-files/${name}-${suffix}`
    staged.add(staging)
    const refresh = async (): Promise<void> => {
      await runTool(commands, LONG_MS, shellCommand(STAGE, path, staging, basename(given)))
    }
    return { ...volume, path: `${staging}/data`, refresh, original: path }
  }
  const sourceOf = (name: string): string => paths.get(name) ?? name
  const volumes: EngineVolumes = {
    ...engine,
    inspect: name => (paths.has(name) ? describe(name, sourceOf(name)) : engine.inspect(name)),
    running: name => engine.running(sourceOf(name)),
    watchMounts: (names, signal) => engine.watchMounts(names.map(sourceOf), signal),
  }
  try {
    return await work({ ...deps, volumes })
  } finally {
    if (staged.size > 0) await commands.run(['rm', '-rf', '--', ...staged], undefined, LONG_MS)
  }
}
