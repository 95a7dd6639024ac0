// Checkpoints of a stack's data, as managers, agents and clients see them.
// @see docs/design/checkpoints.md
import {
  type Checkpoint,
  type CheckpointSettings,
  type Stack,
  CheckpointCause,
  CheckpointState,
} from '../../proto/index.ts'
import { WORKSPACE_PREFIX } from './workspace-volume.ts'

/** The number of checkpoints that a stack retains, unless its file sets `keep`. */
export const KEEP_DEFAULT = 2
export const KEEP_MAX = 10

/** Copies are workspaces, so users can neither see nor mount them. */
const COPY_PREFIX = `${WORKSPACE_PREFIX}checkpoint-`

/** Returns the name of the engine volume that holds one of a checkpoint's copies. */
export function copyName(checkpointId: string, index: number): string {
  return `${COPY_PREFIX}${checkpointId}-${index}`
}

export function isCopyName(name: string): boolean {
  return name.startsWith(COPY_PREFIX)
}

/** Returns the move ID with which a restore stages its data in this copy. */
export function stagingIdOf(copy: string): string {
  return copy.slice(WORKSPACE_PREFIX.length)
}

/** Returns the part of the ID that commands print and accept. */
export function shortCheckpointId(id: string): string {
  return id.slice(0, 8)
}

export function settingsText(settings: CheckpointSettings | null | undefined): string {
  if (!settings?.enabled) return settings ? 'false' : 'unset'
  const { keep, exclude } = settings
  const parts = [keep > 0 && `keep ${keep}`, exclude.length > 0 && `without ${exclude.join(', ')}`]
  return parts.filter(Boolean).join(', ') || 'true'
}

export function isSetAside({ cause }: Checkpoint): boolean {
  return cause === CheckpointCause.SET_ASIDE
}

/** Returns the checkpoints that have been taken, oldest first. */
export function takenCheckpoints({ checkpoints }: Stack): readonly Checkpoint[] {
  return checkpoints.filter(each => each.state === CheckpointState.READY && !isSetAside(each))
}

/** Whether nodes are working on the checkpoint. */
export function isBusy({ state, restore }: Checkpoint): boolean {
  return state === CheckpointState.TAKING || restore !== null
}

/** Returns the checkpoint that a rollback with data is restoring, if there is one. */
export function checkpointInRollback(stack: Stack | undefined): Checkpoint | undefined {
  return stack?.checkpoints.find(each => each.restore)
}
