// Finds the parts of a build context that containers write to. Data is not source, and it changes
// all the time if a deploy runs on the node that has it.
// @see docs/design/delivery.md#paths-that-containers-write-to
import { existsSync } from 'node:fs'
import { relative } from 'node:path'
import { bindsOf, pathMountsOf } from '../../../services/compose/request/path-mounts.ts'
import type { Stack } from '../../../services/compose/stack.ts'
import { isWithin } from '../../../services/data/host-path.ts'
import { imagesOfSpec } from '../../../services/image/image-names.ts'
import { pathKey } from '../../../services/project/seed.ts'
import { shortName } from '../../../services/spec/image.ts'
import type { CommandContext } from '../../context.ts'
import { readCheckout } from '../seed/git.ts'

/** Returns the absolute paths below a directory that are data. */
export function writtenPathsIn(stack: Stack, directory: string): readonly string[] {
  const paths = [
    ...bindsOf(stack).flatMap(({ mount }) => (mount.readOnly ? [] : (mount.source ?? []))),
    ...pathMountsOf(stack).flatMap(({ source, declared }) => (declared === 'data' ? source : [])),
    ...[...stack.volumes.values()].flatMap(volume =>
      volume.external ? [] : (volume.spec.options['device'] ?? []),
    ),
  ]
  return [...new Set(paths)].filter(path => path !== directory && isWithin(path, directory))
}

/**
 * Returns whether a path, relative to the build context `root`, is data. A written path can hold
 * source too, if it contains the whole context or a service runs the image without mounting it.
 * The files that Git tracks there are therefore not data.
 */
export async function dataFilter(
  context: CommandContext,
  stack: Stack,
  image: string,
  root: string,
): Promise<(path: string) => boolean> {
  const binds = bindsOf(stack)
  const users = [...stack.services.values()].filter(spec =>
    imagesOfSpec(spec).map(shortName).includes(shortName(image)),
  )
  const isMountedByAll = (path: string): boolean =>
    users.every(user => binds.some(({ spec, mount }) => spec === user && mount.source === path))
  const written = writtenPathsIn(stack, root).map(path => ({
    path: relative(root, path),
    mayBeSource: !isMountedByAll(path),
  }))
  const isAllWritten = pathMountsOf(stack).some(
    ({ source, isWritable }) => isWritable && isWithin(root, source),
  )
  const needsGit = (isAllWritten || written.some(each => each.mayBeSource)) && existsSync(root)
  const checkout = needsGit
    ? await readCheckout(context, { source: root, fileName: '' })
    : undefined
  const tracked = checkout?.tracked ?? new Set()
  const isUntracked = (path: string): boolean =>
    !tracked.has(/[^ -~]/.test(path) ? pathKey(Buffer.from(path)) : path)
  return path =>
    // Without Git, nothing tells the source from the data, and an edit must not go unnoticed.
    (isAllWritten && tracked.size > 0 && isUntracked(path)) ||
    written.some(each => isWithin(path, each.path) && (!each.mayBeSource || isUntracked(path)))
}
