import type { Service } from '../../proto/index.ts'
import { displayName } from '../../services/kinds/object-names.ts'
import { isPausedManually, pauseText } from '../../services/release/update.ts'
import { durationMs } from '../flags/values.ts'
import type { Api } from '../connection.ts'
import type { CommandContext } from '../context.ts'
import { type Failure, toFailure } from '../failure.ts'
import { type Display, displayFor, withDisplay } from '../output/progress.ts'
import { withBlockedMerged } from '../wait/blocked.ts'
import { ServiceWaitGroup } from '../wait/wait-group.ts'
import { ServiceFeed } from '../wait/feed.ts'
import { waitUntilGone } from '../wait/gone.ts'
import { type WaitOptions, waitForService } from '../wait/run.ts'
import { watchNotice } from '../wait/watch.ts'
import { throwLast } from './each.ts'

export interface WaitFlags {
  readonly detach?: boolean
  readonly quiet?: boolean
  readonly timeout?: string
  readonly waitWatch?: boolean
}

/** Returns the --timeout value in milliseconds, or undefined to use the default. */
export function timeoutOf(flags: WaitFlags): number | undefined {
  return durationMs('--timeout', flags.timeout)
}

/**
 * Starts a deadline that several consecutive waits share.
 * @returns a function that returns the flags with the time that is left as their timeout
 */
export function countdown({ clock }: CommandContext, flags: WaitFlags): () => WaitFlags {
  const timeoutMs = timeoutOf(flags)
  if (timeoutMs === undefined) return () => flags
  const endMs = clock.monotonic() + timeoutMs
  return () => ({ ...flags, timeout: `${Math.max(0, Math.ceil(endMs - clock.monotonic()))}ms` })
}

/**
 * Waits until all services have converged, unless --detach is set.
 * @throws Failure if any service failed. The last failure is thrown, and the others are printed to
 * stderr.
 */
export async function waitForAll(...args: Parameters<typeof failuresOfAll>): Promise<void> {
  throwLast(args[0], withBlockedMerged([...(await failuresOfAll(...args)).values()]))
}

/**
 * Like waitForAll(), but returns the failures by service name instead of throwing.
 * @param action the action being waited for, or a function that returns the action for each service
 */
export async function failuresOfAll(
  context: CommandContext,
  api: Api,
  services: readonly Service[],
  flags: WaitFlags,
  action: WaitOptions['action'] | ((service: Service) => WaitOptions['action']),
  display: Display = displayFor(context, flags.quiet ?? false),
): Promise<ReadonlyMap<string, Failure>> {
  if (flags.detach === true || services.length === 0) return new Map()
  // Scaling does not resume a paused update, so do not wait for paused services.
  for (const service of services.filter(isPausedManually)) {
    const name = displayName(service)
    display.print(`${name}: ${pauseText(service)}; to resume, run: skein service resume ${name}`)
  }
  for (const service of services.filter(({ stopped }) => stopped))
    display.print(`${displayName(service)} is stopped; the change applies when its stack starts`)
  const going = services.filter(service => !isPausedManually(service) && !service.stopped)
  const timeoutMs = timeoutOf(flags)
  const ids = going.map(({ id }) => id)
  const [companions, feed] = [new ServiceWaitGroup(ids), new ServiceFeed(api, context, ids)]
  const actionOf = typeof action === 'function' ? action : () => action
  const waitFor = (service: Service): Promise<Service | undefined> =>
    waitForService(context, api, display, service, {
      action: actionOf(service),
      timeoutMs,
      companions,
      feed,
      awaitsWatch: flags.waitWatch === true,
    })
  try {
    const results = await feed.during(() => Promise.allSettled(going.map(waitFor)))
    const converged = results.flatMap(
      result => (result.status === 'fulfilled' && result.value) || [],
    )
    const notice = watchNotice(converged, context.clock.now())
    if (notice !== '' && results.every(({ status }) => status === 'fulfilled'))
      display.print(notice)
    return new Map(
      results.flatMap((result, at) =>
        result.status === 'rejected'
          ? [[displayName(going[at] as Service), toFailure(result.reason)]]
          : [],
      ),
    )
  } finally {
    display.end()
  }
}

/** Waits until the tasks of removed or stopped services have stopped. */
export async function waitUntilAllGone(
  context: CommandContext,
  api: Api,
  services: readonly Service[],
  flags: WaitFlags,
): Promise<void> {
  await withDisplay(context, flags, display =>
    waitUntilGone(context, api, display, services, timeoutOf(flags)),
  )
}
