// An edit mounts a container's anonymous volumes by name, so the engine no longer removes them with
// the container. A label tells them apart from volumes that the user has mounted by name.
import { isAnonymousVolumeName } from '../../../services/data/volume-title.ts'

export const INHERITED_VOLUMES_LABEL = 'skein.anonymous-volumes'

/** Returns the anonymous volumes of earlier containers that this container still mounts. */
export function inheritedVolumes(
  labels: Readonly<Record<string, string>>,
  mounts: readonly { readonly Name?: unknown }[],
): readonly string[] {
  const listed = labels[INHERITED_VOLUMES_LABEL]?.split(',') ?? []
  return listed.filter(
    name => isAnonymousVolumeName(name) && mounts.some(({ Name }) => Name === name),
  )
}
