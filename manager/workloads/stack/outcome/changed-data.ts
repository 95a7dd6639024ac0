// A Git link's deploys are atomic without the file asking for it. Such a rollback must not do what
// an ordinary deploy would not: start an old image on data that a new one may have changed.
// @see docs/design/git.md
import type { Service, ServiceSpec, Task } from '../../../../proto/index.ts'
import { isSystemPath } from '../../../../services/data/host-path.ts'
import { specName } from '../../../../services/kinds/object-names.ts'
import { hasSameImage } from '../../../../services/release/same-tasks.ts'
import { isJob } from '../../../../services/service/service.ts'
import { writtenVolumes } from '../../../../services/task/shutdown.ts'
import { isDesired } from '../../../../services/task/task.ts'
import { writesUnsharedData } from '../../../../services/data/written-data.ts'
import { mayHaveRun } from '../../orchestrator/update/migration.ts'

interface ServiceTasks {
  readonly service: Service | undefined
  readonly tasks: readonly Task[]
}

/** Returns the name of a service that a rollback to `restored` would start on changed data. */
export function serviceOnChangedData(
  restored: readonly ServiceSpec[],
  services: ReadonlyMap<string, ServiceTasks>,
): string | undefined {
  const isAffected = (old: ServiceSpec): boolean => {
    const own = services.get(specName(old))
    if (isJob(old) || hasSameImage(own?.service?.spec?.task, old.task)) return false
    if (own?.service) return Boolean(own.service.watch?.migratedSlots.length) || !!writersOf(own)[0]
    // The service has been renamed or replaced, and its successor has taken over the data.
    const sources = writtenVolumes({ spec: old.task }).filter(source => !isSystemPath(source))
    return [...services.values()]
      .flatMap(writersOf)
      .filter(task => !restored.some(spec => hasSameImage(task.spec, spec.task)))
      .some(task => writtenVolumes(task).some(source => sources.includes(source)))
  }
  const affected = restored.find(isAffected)
  return affected && specName(affected)
}

/** Returns the tasks that have run the service's newest image on writable data. */
function writersOf({ service, tasks }: ServiceTasks): readonly Task[] {
  return tasks
    .filter(task => isDesired(task) || task.specVersion === service?.meta?.specVersion)
    .filter(task => hasSameImage(task.spec, service?.spec?.task))
    .filter(task => mayHaveRun(task) && writesUnsharedData(service?.spec, task))
}
