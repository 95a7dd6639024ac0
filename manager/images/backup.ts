import { writeContentFile } from '../../proto/content-file.ts'
import { StatusError, messageOf } from '../../runtime/errors.ts'
import { type ContentDeps, type StoredContent, exportFrom, findHolders } from './content.ts'
import { contentNeeds } from './needs.ts'

/**
 * Streams a content file with the built images and bundles of the current service specs.
 * @throws StatusError FailedPrecondition if any of them cannot be read
 */
export function contentBackup(deps: ContentDeps, signal: AbortSignal): AsyncIterable<Uint8Array> {
  async function* dataOf(content: StoredContent): AsyncGenerator<Uint8Array, void, undefined> {
    try {
      const [holder] = await findHolders(deps, content, found => found.length > 0)
      if (!holder) throw new StatusError('NotFound', 'no ready node has a copy')
      yield* exportFrom(deps, holder, signal)
    } catch (cause) {
      const message = `the cluster state was backed up without images and project files: cannot read ${content.label}: ${messageOf(cause)}`
      throw new StatusError('FailedPrecondition', message, { cause })
    }
  }
  const current = [...deps.store.view(contentNeeds).values()].filter(
    need => need.serviceIds.size > 0,
  )
  return writeContentFile(
    current.map(({ content }) => ({ kind: content.kind, key: content.key, data: dataOf(content) })),
  )
}
