import type { ImageVersion } from '../../proto/index.ts'
import { StatusError } from '../../runtime/errors.ts'
import { readBody } from '../../runtime/read-body.ts'
import { contentOf } from '../../services/docker/images/content.ts'
import { errorIn } from '../../services/docker/images/progress.ts'
import { findVersion } from '../../services/docker/images/version.ts'
import { repositoryOf } from '../../services/spec/image.ts'
import { inspectImageOnAllNodes } from '../nodes/engines/engine-query.ts'
import { exportPath } from '../nodes/engines/images.ts'
import { readerOf } from '../nodes/engines/locate-image.ts'
import { recordBuild } from '../nodes/engines/record-build.ts'
import { retainImage } from '../nodes/engines/retain-image.ts'
import { CONTENT_QUERY_MS, type StoredContent, callNode } from './content.ts'

const MAX_RESPONSE_BYTES = 64 * 1024

/** The image is exported by ID, because a deploy would mistake a tagged copy for a new build. */
export function imageContent(name: string, version: ImageVersion): StoredContent {
  let isLoose = false
  let isRecorded = false
  return {
    kind: 'image',
    key: version.id,
    label: `image ${name}`,
    group: repositoryOf(name),
    async locate(deps, nodeId) {
      // A lookup by name would stop the node from collecting whichever image has that name.
      const { image } =
        (await findVersion(readerOf(deps, nodeId, CONTENT_QUERY_MS), '', version)) ?? {}
      if (image) isLoose ||= contentOf(image) === version.content
      return image && deps.store.view(tx => exportPath(tx, { nodeId, as: image.Id ?? '', image }))
    },
    async record(deps, write) {
      if (!isLoose || isRecorded) return
      const found = await inspectImageOnAllNodes(deps, version.id, { limitMs: CONTENT_QUERY_MS })
      isRecorded = await recordBuild(deps.store, write, version.id, found)
    },
    retain: (deps, nodeId) => retainImage(deps, nodeId, version),
    async load(deps, nodeId, body, signal) {
      const call = { method: 'POST', path: '/images/load?quiet=1', body }
      const response = await readBody(callNode(deps, nodeId, call, signal), MAX_RESPONSE_BYTES)
      const error = errorIn(String(response))
      if (error !== undefined) throw new StatusError('Unavailable', error)
    },
  }
}
