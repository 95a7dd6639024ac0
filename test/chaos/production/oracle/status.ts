// Status is true: what runs is the revision that the history shows, and if something has failed for
// 30 s, status says so and gives the cause.
import { type App, hasProjectFiles, serviceOf } from '../plan.ts'
import { greetingOf } from '../project.ts'
import { fileIn } from './containers.ts'
import { type Container, overlaps, type Request, type Violation } from './episode.ts'

const REPORT_WITHIN_MS = 30_000
const SLICES = [0, 1, 2]

/** Runs a `skein` command. Returns the lines of its JSON output, or undefined if it fails. */
export type Query = <T = Record<string, string>>(command: string) => Promise<T[] | undefined>

/** The parts of `skein why` that can give a cause. */
interface Why {
  readonly Service: { readonly BrokenPaths: readonly object[] } | null
  readonly Slots: readonly {
    readonly Task: { readonly State: string; readonly Error?: string } | null
    readonly EarlierFailure: object | null
  }[]
  readonly Routes: readonly { readonly Problems: readonly { readonly Part: string }[] }[]
}

/** Describes how a running container differs from the application's current version. */
export function differencesOf(app: App, container: Container): readonly string[] {
  const firstLine = (path: string): string => fileIn(container, path).split('\n')[0] ?? ''
  const pairs = [[container.greeting, greetingOf(app)]]
  if (app.program === 'web') pairs.push([firstLine('/app/code'), `CODE=${app.code}`])
  if (hasProjectFiles(app)) pairs.push([firstLine('/etc/app/settings'), `SETTINGS=${app.settings}`])
  return pairs
    .filter(([found, expected]) => found !== expected)
    .map(([found, expected]) => `${container.name} has "${found}" instead of "${expected}"`)
}

/** A command that fails, as it does without a quorum, makes no false claim. */
export async function checkReports(
  app: App,
  observed: { readonly containers: readonly Container[]; readonly requests: readonly Request[] },
  query: Query,
  now: () => number,
): Promise<readonly Violation[]> {
  const fromMs = now() - REPORT_WITHIN_MS
  const alive = (): number =>
    observed.containers.filter(each => each.app === app.id && overlaps(each.alive, fromMs, now()))
      .length
  const failed = observed.requests.filter(each => each.app === app.id && each.error !== '')
  const sliceMs = REPORT_WITHIN_MS / SLICES.length
  const keepsFailing = [-1, ...SLICES].every(at =>
    failed.some(each => overlaps(each, fromMs + at * sliceMs, fromMs + (at + 1) * sliceMs)),
  )
  if (alive() >= app.replicas && !keepsFailing) return []

  const service = serviceOf(app)
  const [services, nodes, [why] = []] = await Promise.all([
    query('service ls'),
    query('node ls'),
    query<Why>(`why ${service}`),
  ])
  if (!services || !nodes || !why) return []
  const shown = services.find(row => row['Name'] === service)?.['Replicas'] ?? ''
  if (Number.parseInt(shown, 10) > alive()) {
    const evidence = `skein service ls shows ${shown}, but ${alive()} ran in the last 30 s`
    return [{ check: 'false-replicas', app, evidence }]
  }
  if (!keepsFailing || givesCause(why) || nodes.some(node => node['Status'] !== 'Ready')) return []
  const evidence = `requests have been failing for 30 s (${failed.at(-1)?.error}), but skein why ${service} and skein node ls report no problem`
  return [{ check: 'unreported-failure', app, evidence }]
}

function givesCause({ Service, Slots, Routes }: Why): boolean {
  return (
    (Service?.BrokenPaths.length ?? 0) > 0 ||
    Slots.some(
      ({ Task, EarlierFailure }) => EarlierFailure || Task?.Error || Task?.State !== 'running',
    ) ||
    // The lab has no DNS records for the routes.
    Routes.some(({ Problems }) => Problems.some(({ Part }) => Part !== 'dns'))
  )
}
