// A revision may only work with the files that were deployed with it, so the files that deploys
// copy into volumes follow a service that falls back, is rolled back or resumes.
// @see docs/design/fallback.md#files
import type { Service, ServiceSpec, StackContent } from '../../../proto/index.ts'
import { nameOf, specName } from '../../../services/model/object-names.ts'
import { behavesAlike } from '../../../services/model/same-tasks.ts'
import { hasFallenBack } from '../../../services/model/working-revision.ts'
import { serviceVolumes } from '../../data/volumes/mounted.ts'
import { beginRevert, versionedVolumes } from '../../data/volumes/seed/versions.ts'
import type { Tx } from '../../state/store/types.ts'
import { portable, revisionsOf, servicesOf, stackOf } from './stacks.ts'

/** Call this after storing a change of the service that is not a newly submitted spec. */
export function restoreFilesOf(tx: Tx, before: Service): void {
  const [name, service] = [stackOf(before), tx.get('service', before.id)]
  const [from, to] = [targetSpec(before), service && targetSpec(service)]
  if (!name || !from || !to || from === to || behavesAlike(from, to)) return
  const volumes = versionedVolumes(tx, name, [to])
  if (volumes.length === 0) return
  const stackId = tx.byName('stack', name)[0]?.id ?? ''
  const history = revisionsOf(tx, stackId).flatMap(({ stack }) => stack ?? [])
  const has = (content: StackContent, spec: ServiceSpec): boolean =>
    behavesAlike(specIn(content, spec), portable(tx, spec))
  const newest = history.at(-1)
  // No revision of the stack has a spec that `service update` has changed.
  const isUndone =
    before.spec === from && (to === before.workingSpec || behavesAlike(to, before.previousSpec))
  const wanted =
    history.findLast(each => has(each, to)) ??
    (isUndone && history.findLast(each => !has(each, from)))
  if (!wanted || !newest) return
  const hasMovedOn = (spec: ServiceSpec): boolean =>
    !has(wanted, spec) && !behavesAlike(specIn(wanted, spec), specIn(newest, spec))
  const needed = servicesOf(tx, name)
    .filter(({ id, oneOff }) => id !== before.id && !oneOff)
    .flatMap(each => targetSpec(each) ?? [])
    .filter(hasMovedOn)
    .flatMap(serviceVolumes)
  for (const volume of volumes) {
    const [key, { seed, copies }] = [nameOf(volume), volume]
    if (!seed || copies.length === 0 || needed.includes(key)) continue
    const [version, restored] = [wanted.seedVersions[key] ?? 0, seed.revertTo ?? seed.restored]
    const isUploading = typeof restored !== 'number' && seed.version !== newest.seedVersions[key]
    const isCurrent = version === seed.version || version === restored
    if (!isUploading && !isCurrent) beginRevert(tx, volume, version)
  }
}

function targetSpec(service: Service): ServiceSpec | null {
  return hasFallenBack(service) ? service.workingSpec : service.spec
}

function specIn({ services }: StackContent, spec: ServiceSpec): ServiceSpec | undefined {
  return services.find(each => specName(each) === specName(spec))
}
