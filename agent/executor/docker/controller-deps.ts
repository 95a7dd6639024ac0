import type { Task } from '../../../proto/index.ts'
import type { Clock } from '../../../runtime/clock.ts'
import type { Fs } from '../../../runtime/fs.ts'
import type { Log } from '../../../runtime/log.ts'
import type { ImageTracker } from '../../disk/tracker.ts'
import type { SharedNetworks } from '../../network/containers/shared-networks.ts'
import type { NodeNetworks } from '../../network/types.ts'
import type { Commands } from '../../tools/commands.ts'
import type { TaskFiles } from '../files.ts'
import type { ContainerCreateDeps } from './create.ts'
import type { DatabaseGuard } from './database-guard.ts'
import type { ExitWitness } from './exit-witness.ts'
import type { LocalNetworks } from './local-networks.ts'
import type { Processes } from './processes.ts'
import type { Subpaths } from './subpaths.ts'
import type { TaskImages } from './task-images.ts'
import type { TaskMountDeps } from './task-mounts.ts'
import type { Random } from '../../../runtime/random.ts'
import type { PrivateFiles } from '../../../runtime/private-files.ts'
import type { KernelFiles } from '../../../runtime/kernel-files.ts'
import type { MemoryKeeper } from '../../memory/keeper.ts'
import type { PinDirectory } from '../../../runtime/pinned-file.ts'

export interface ControllerDeps extends ContainerCreateDeps {
  readonly images: TaskImages
  readonly tracker?: Pick<ImageTracker, 'used'> | undefined
  readonly networks: NodeNetworks
  readonly localNetworks: LocalNetworks
  readonly sharedNetworks?: SharedNetworks
  readonly files: TaskFiles
  readonly subpaths: Subpaths
  /** Set for hooks and one-off commands. */
  readonly databases?: DatabaseGuard | undefined
  readonly clusterId: string
  readonly clock: Clock
  readonly random: Random
  readonly privateFiles: Pick<PrivateFiles, 'write'>
  /** The agent's subdirectory of the data directory. */
  readonly stateDir: string
  /** Used to read the kernel's TCP connection tables. */
  readonly fs: Fs
  readonly kernelFiles: KernelFiles
  readonly commands: Commands
  readonly pinDirectory: PinDirectory
  readonly log: Log
  /**
   * IDs of tasks in which a process was OOM-killed. An entry is deleted when the task's container
   * is removed.
   */
  readonly outOfMemory: Set<string>
  readonly witness: ExitWitness
  readonly memory?: Pick<MemoryKeeper, 'scoreOf' | 'observed' | 'causeOfExit'>
  readonly processes: Pick<Processes, 'hasExited' | 'isRunning'>
  /** Copies the container's log into the node's archive. */
  archiveLog?(container: string, task?: Task): Promise<void>
  /** The engine's API version. */
  apiVersion(): Promise<string>
  /**
   * Triggers a new inspection of the task's container after a change for which the engine emits no
   * event.
   */
  changed(): void
}

export type TaskDeps = ControllerDeps & TaskMountDeps
