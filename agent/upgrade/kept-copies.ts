// Converts the writable project files of a global service that an earlier release started. This
// needs the running container, so it happens when the agent first observes the task.
// @see docs/design/store.md#older-state
import type { Clock } from '../../runtime/clock.ts'
import type { FileFacts } from '../../runtime/pinned-file.ts'
import { CONTENT, type CopyHomes, linkHome } from '../bundles/copy-homes.ts'
import { indexCopy } from '../bundles/merge.ts'
import type { ContainerInspectData } from '../executor/docker/adapter.ts'

/** How long before its container a fresh copy may have been written. */
const PREPARE_US = 3_600e6

export async function adoptOldCopies(
  homes: CopyHomes,
  inspect: ContainerInspectData,
  clock: Pick<Clock, 'now'>,
): Promise<void> {
  const createdUs = (Date.parse(inspect.Created) + 1) * 1e3
  const isDeployed = (_: string, { modifiedUs }: FileFacts): boolean =>
    modifiedUs <= createdUs && modifiedUs > createdUs - PREPARE_US
  // A container of 0.4 writes to its own copy. A bind mount follows its renamed source.
  await homes.forUnlinked(inspect, async copy => {
    const { root } = copy.kept.tree
    const index = await indexCopy(copy.fresh, isDeployed)
    if (index.size === 0) return
    if (await root.factsOf(CONTENT)) await root.rename(CONTENT, root, `before-${clock.now()}`)
    await homes.moveHome(copy, index)
    await linkHome(copy)
  })
  // Release 0.5 recorded no owner.
  for (const { home } of homes.mounts(inspect))
    if (!(await homes.ownerOf(home))) await homes.claim(home)
}
