import { dirname, resolve } from 'node:path'
import type { ProbeStorage, VolumeReport } from '../../proto/index.ts'
import { runTool } from '../tools/run-tool.ts'
import { requireLocalVolume } from './engine-volumes.ts'
import type { VolumeFileDeps } from './swap/files.ts'

const QUICK_MS = 10_000

type ProbeDeps = Pick<VolumeFileDeps, 'commands' | 'volumes'> & { readonly stateDir: string }

/**
 * Reports whether a directory is on the same filesystem as a volume, a host path or the node's data
 * directory. If no directory is given, reports whether the volume is empty.
 * @throws StatusError if the volume does not exist or its data cannot be read
 */
export async function probeStorage(
  { commands, volumes, stateDir }: ProbeDeps,
  { volume, directory }: ProbeStorage,
): Promise<Partial<VolumeReport>> {
  const isNamed = volume !== '' && !volume.startsWith('/')
  const path = isNamed ? (await requireLocalVolume(volumes, volume)).path : volume || stateDir
  if (directory === '') {
    const first = ['find', `${path}/`, '-mindepth', '1', '-print', '-quit']
    return { empty: (await runTool(commands, QUICK_MS, first)) === '' }
  }
  const devices = ['stat', '--dereference', '--format=%d', '--']
  const own = await runTool(commands, QUICK_MS, [...devices, path])
  // The first line of output describes the nearest existing ancestor directory.
  const { stdout } = await commands.run([...devices, ...ancestry(directory)], undefined, QUICK_MS)
  return { sameFilesystem: stdout.split('\n')[0] === own.trim() }
}

/** Returns the directory and all of its ancestors. */
function ancestry(directory: string): readonly string[] {
  const paths = [resolve('/', directory)]
  for (const path of paths) if (path !== '/') paths.push(dirname(path))
  return paths
}
