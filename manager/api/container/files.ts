// Keeps the files from which a standalone container is recreated up to date.
import type { OriginalFiles, StandaloneContainerSpec, Upload } from '../../../proto/index.ts'
import { failedPrecondition } from '../../../runtime/errors.ts'
import { fromBody } from '../../../services/docker/containers/run-body.ts'
import { runTargets } from '../../../services/docker/containers/run-mounts.ts'
import {
  UPLOADS_MAX_BYTES,
  unstoredUpload,
} from '../../../services/docker/containers/stored-files.ts'
import { isWithin, normalPath } from '../../../services/data/host-path.ts'
import { specName } from '../../../services/kinds/object-names.ts'
import { recreateCommand } from '../../../services/project/compose-project.ts'

/** The first upload that cannot be stored is recorded without its content. */
export function withUpload(
  spec: StandaloneContainerSpec,
  upload: Upload | undefined,
): StandaloneContainerSpec {
  if (!upload) return spec
  const archives = [...(spec.uploads?.archives ?? []), upload]
  const bytes = archives.reduce((sum, { path, tar }) => sum + path.length + tar.length, 0)
  if (upload.tar.length > 0 && bytes <= UPLOADS_MAX_BYTES) return { ...spec, uploads: { archives } }
  const isMounted = fromBody(spec.engineConfig, [], runTargets).some(target =>
    isWithin(normalPath(upload.path), normalPath(target)),
  )
  if (isMounted || unstoredUpload(spec)) return spec
  return { ...spec, uploads: { archives: archives.with(-1, { ...upload, tar: new Uint8Array() }) } }
}

/** @throws StatusError FailedPrecondition if the container mounts an outdated copy */
export function currentFiles(
  spec: StandaloneContainerSpec,
  originals: OriginalFiles | undefined,
): StandaloneContainerSpec['files'] {
  return spec.files.map(stored => {
    const { path, data } = stored
    const original = originals?.files.find(file => file.path === path)
    if (!original || Buffer.compare(original.data, data) === 0) return stored
    if (!originals?.copiedPaths.includes(path)) return original
    throw failedPrecondition(
      `${path} has changed, but container ${specName(spec)} mounts an older copy on another node; recreate the container, for example with: ${recreateCommand(spec.annotations?.labels)}`,
    )
  })
}
