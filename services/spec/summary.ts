// Reduces the differences between two specs to those that a person made.
import { type Mount, MountType, type ServiceSpec } from '../../proto/index.ts'
import { type SpecChange, diffSpecs } from './diff.ts'

const IMAGE = 'task.container.image'
/** The fields in which the managers record what the image name resolved to. */
const RESOLVED_IMAGE = /^task\.container\.image(?:Id|Content|Digest|Platforms|Emulated)\b/
const IMAGE_LABEL = 'annotations.labels.com.docker.stack.image'
const MOUNT = /^task\.container\.mounts\[(\d+)\]/
const HASH_LENGTH = 12

/**
 * Like diffSpecs(), but a new image is one change, and a new version of a secret or config appears
 * only by name. The IDs, digests and platforms that follow from them are left out. A mount of
 * project files is also one change, and variables are compared by name.
 */
export function summarizeSpecs(
  before: ServiceSpec,
  after: ServiceSpec,
  revealsValues = false,
): readonly SpecChange[] {
  const all = withProjectFiles(diffSpecs(before, after, revealsValues, 'by-name'), [before, after])
  const paths = new Set(all.map(({ path }) => path))
  const changes = all
    .filter(({ path }) => !path.endsWith('.image.version.content'))
    .filter(
      ({ path }) => !path.endsWith('.defaultOrder') || !paths.has(path.replace(/\w+$/, 'order')),
    )
    .filter(
      ({ path }) => !/\.(?:config|secret)Id$/.test(path) || !paths.has(path.replace(/Id$/, 'Name')),
    )
  const image = imageChange(before, after)
  if (!image) return changes
  const isOfImage = ({ path }: SpecChange): boolean =>
    path === IMAGE || path === IMAGE_LABEL || RESOLVED_IMAGE.test(path)
  return [image, ...changes.filter(change => !isOfImage(change))]
}

/** Replaces the field changes of each mount that has or had a bundle with a single change. */
function withProjectFiles(
  changes: readonly SpecChange[],
  specs: readonly [ServiceSpec, ServiceSpec],
): readonly SpecChange[] {
  const seen = new Set<string>()
  return changes.flatMap(change => {
    const [path, index] = MOUNT.exec(change.path) ?? []
    if (path === undefined) return change
    const [had, has] = specs.map(spec => spec.task?.container?.mounts[Number(index)])
    if ((had?.bundle ?? '') === (has?.bundle ?? '')) return change
    if (seen.has(path)) return []
    seen.add(path)
    return { path, before: had && mountText(had), after: has && mountText(has) }
  })
}

function mountText({ type, source, target, readOnly, bundle, entries }: Mount): string {
  const place = `at ${target}${readOnly ? '' : ' (writable)'}`
  if (bundle) return `project files (${shortHash(bundle)}) ${place}`
  if (type === MountType.TMPFS) return `${entries.length > 0 ? 'project files' : 'tmpfs'} ${place}`
  return `${source || 'anonymous volume'} ${place}`
}

/** The version is shown only if the name does not tell the two images apart. */
function imageChange(...specs: readonly [ServiceSpec, ServiceSpec]): SpecChange | undefined {
  const [had, has] = specs.map(spec => spec.task?.container)
  if (!had || !has) return undefined
  if (had.image !== has.image)
    return { path: IMAGE, before: shortened(had.image), after: shortened(has.image) }
  const field = (['imageDigest', 'imageId', 'imageContent'] as const).find(
    key => had[key] !== has[key],
  )
  if (field === undefined) return undefined
  const [before, after] = [had, has].map(({ image, [field]: hash }) =>
    hash === '' ? shortened(image) : `${shortened(image)} (${shortHash(hash)})`,
  )
  return { path: IMAGE, before, after }
}

const shortHash = (hash: string): string => hash.replace(/^\w+:/, '').slice(0, HASH_LENGTH)

const shortened = (image: string): string => image.replace(/(?<=@sha256:)[0-9a-f]{64}$/, shortHash)
