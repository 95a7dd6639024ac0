// The top-level `jobs` section. Each job becomes a service with a schedule, so no deploy runs it.
// @see https://docs.docker.com/reference/compose-file/jobs/
import { CatchUp, Overlap, RestartCondition, type ServiceSpecInit } from '../../../proto/index.ts'
import { MANUAL_CRON } from '../../schedule/manual.ts'
import { checkTimes } from '../../schedule/ticks.ts'
import type { ComposeNode } from '../file/tree.ts'
import { TRIGGER_SCHEDULE, TRIGGERS } from '../keys.ts'
import { ComposeReader } from '../reader/reader.ts'

type ScheduleInit = NonNullable<ServiceSpecInit['schedule']>

const CONCURRENCY = { forbid: Overlap.OVERLAP_SKIP, queue: Overlap.OVERLAP_QUEUE } as const
const MISSED_FIRES = { one: CatchUp.CATCH_UP_LAST, skip: CatchUp.CATCH_UP_NONE } as const

/** Lists the jobs under `services` too, where everything that a container can have is read. */
export function withJobsAsServices(tree: ComposeNode): ComposeNode {
  const jobs = tree.kind === 'map' ? tree.entries.get('jobs') : undefined
  if (tree.kind !== 'map' || !jobs) return tree
  const root = new ComposeReader(tree, '')
  // This also reports a section that is not a mapping.
  for (const [name, job] of root.get('jobs')?.entries() ?? [])
    if (root.get('services')?.has(name)) job.reportError('a service has the same name')
  if (jobs.value.kind !== 'map') return tree
  const services = tree.entries.get('services')
  const entries = new Map(services?.value.kind === 'map' ? services.value.entries : [])
  for (const [name, entry] of jobs.value.entries)
    if (!entries.has(name)) entries.set(name, { ...entry, path: `jobs.${name}` })
  const value: ComposeNode = { at: (services ?? jobs).value.at, kind: 'map', entries }
  const section = { keyAt: (services ?? jobs).keyAt, value }
  return { ...tree, entries: new Map(tree.entries).set('services', section) }
}

/** Whether an entry of `services` was declared under `jobs`. */
export function isJobSection(service: ComposeReader | undefined): boolean {
  return service?.path.startsWith('jobs.') === true
}

/** Adds a job's triggers to the spec that was built from its other keys. */
export function withTriggers(spec: ServiceSpecInit, job: ComposeReader): ServiceSpecInit {
  job.get('x-skein')?.get('schedule')?.reportError('set the schedule in "triggers" instead')
  // As in Compose, a run is one container, so a failed migration is not repeated.
  const restart = spec.task?.restart ?? { condition: RestartCondition.NONE }
  return { ...spec, schedule: readTriggers(job), task: { ...spec.task, restart } }
}

function readTriggers(job: ComposeReader): ScheduleInit {
  const triggers = job.get('triggers')?.only(TRIGGERS)
  const manual = triggers?.get('manual')
  const [entry, second] = triggers?.given('schedule')?.asList() ?? []
  if (!manual && !entry) (triggers ?? job).fail('a job needs triggers.manual or triggers.schedule')
  second?.reportError('a job can have only one schedule')
  const isManual = manual?.boolean()
  if (isManual && entry)
    manual?.reportError(
      'cannot be true with a schedule; remove it, and manual runs remain possible',
    )
  if (isManual === false && !entry) manual?.warn('the job never runs, because it has no schedule')
  return {
    ...(entry ? readSchedule(entry) : { cron: MANUAL_CRON }),
    ...(isManual === false && { scheduledOnly: true }),
  }
}

function readSchedule(entry: ComposeReader): ScheduleInit {
  const long = entry.isMap ? entry.only(TRIGGER_SCHEDULE) : undefined
  const cron = (long ? (long.get('cron') ?? long.fail('"cron" is required')) : entry).text()
  const timeZone = long?.given('timezone')?.text() ?? ''
  entry.tried(() => checkTimes({ cron, timeZone }))
  return {
    cron,
    timeZone,
    overlap: long?.given('concurrency')?.choice(CONCURRENCY) ?? CONCURRENCY.forbid,
    catchUp: long?.given('missed_fires')?.choice(MISSED_FIRES) ?? MISSED_FIRES.one,
  }
}
