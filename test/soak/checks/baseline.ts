// Compares a daemon's state after the soak test with its baseline.
import { isVarying } from './gauges.ts'
import { nameOf } from './metrics.ts'
import type { Sample } from './sample.ts'

export interface Check {
  readonly name: string
  /** A description of the values that the check compared. */
  readonly detail: string
  /** The problems found. Empty if the check passed. */
  readonly problems: readonly string[]
}

/** A manager's document process, which starts on demand and stops when it is idle. */
const DOCUMENTS = /\/daemon\/documents\.js$/
/** The relay has only its control socket. */
const RELAY = /^port-relay/
/** The kernel monitors have no standard streams. */
const MONITOR = /^(ip|nft) monitor /
/**
 * The agent keeps a pool of tool processes that fills on demand (agent/tools): up to four shells,
 * and one process for each batch command and monitor. One more shell waits as the DNS standby.
 */
const POOLED: readonly (readonly [RegExp, number])[] = [
  [/^sh$/, 4],
  [DOCUMENTS, 1],
  [MONITOR, 1],
  [/ dns-standby$/, 1],
  [RELAY, 1],
  [/^(ip|bridge) .*-batch -$|^nft (-[sy] )?-i$/, 1],
]
/** A tool has sockets for its three standard streams, the document process for errors and IPC. */
const socketsOf = (command: string): readonly string[] =>
  Array.from({ length: RELAY.test(command) ? 1 : DOCUMENTS.test(command) ? 2 : 3 }, () => 'socket')

export function baselineChecks(before: Sample, after: Sample): readonly Check[] {
  const kinds = Object.keys(before.objects).map(kind =>
    sameObjects(kind, before.objects[kind] ?? [], after.objects[kind] ?? []),
  )
  const checks = [gauges, descriptors, timers, children].map(check => check(before, after))
  return [...checks, ...kinds].map(check => ({ ...check, name: `${after.host} ${check.name}` }))
}

/**
 * Compares the gauges of two samples. A missing series is treated as 0, so a new series with a
 * non-zero value counts as a difference.
 */
function gauges(before: Sample, after: Sample): Check {
  const all = Object.keys({ ...before.gauges, ...after.gauges })
  const compared = all.filter(series => !isVarying(nameOf(series)))
  const problems = compared.flatMap(series => {
    const [was = 0, is = 0] = [before.gauges[series], after.gauges[series]]
    return was === is ? [] : [`${series}: ${was} -> ${is}`]
  })
  const [was, is] = [before, after].map(sample => Object.keys(sample.gauges).length)
  const detail = `${compared.length} series compared, ${all.length - compared.length} may vary; ${was} -> ${is} series`
  return { name: 'gauges', detail, problems }
}

function descriptors(before: Sample, after: Sample): Check {
  // Log segment file names contain a sequence number.
  const own = ({ fds, children }: Sample): readonly string[] =>
    missingFrom(
      children.filter(command => !MONITOR.test(command)).flatMap(socketsOf),
      fds.map(fd => fd.replace(/\d+\.wal$/, 'N.wal')),
    )
  return {
    name: 'file descriptors',
    detail: `${own(before).length} -> ${own(after).length}, besides those of child processes`,
    problems: counted('more', missingFrom(own(before), own(after))),
  }
}

/** Compares only the number of timers, because their delays vary. */
function timers(before: Sample, after: Sample): Check {
  const kinds = ({ timers }: Sample): readonly string[] =>
    timers.map(timer => timer.replace(/^\d+ ms/, delay => delay.replace(/(?<=\d)\d/g, '0')))
  const hasGrown = after.timers.length > before.timers.length
  return {
    name: 'timers',
    detail: `${before.timers.length} -> ${after.timers.length}`,
    problems: hasGrown ? counted('more', missingFrom(kinds(before), kinds(after))) : [],
  }
}

function children(before: Sample, after: Sample): Check {
  const pool = [...new Set(after.children)].flatMap(command => {
    const [, size = 0] = POOLED.find(([pattern]) => pattern.test(command)) ?? []
    return Array.from({ length: size }, () => command)
  })
  return {
    name: 'child processes',
    detail: `${before.children.length} -> ${after.children.length}`,
    problems: counted('outside the pool of tools', missingFrom(pool, after.children)),
  }
}

function sameObjects(name: string, before: readonly string[], after: readonly string[]): Check {
  return {
    name,
    detail: `${before.length} -> ${after.length}`,
    problems: [
      ...counted('more', missingFrom(before, after)),
      ...counted('fewer', missingFrom(after, before)),
    ],
  }
}

/** Returns the items that are not in `known`. Duplicates are counted separately. */
function missingFrom(known: readonly string[], items: readonly string[]): readonly string[] {
  const left = countsOf(known)
  return items.filter(item => {
    const count = left.get(item) ?? 0
    left.set(item, count - 1)
    return count <= 0
  })
}

function counted(what: string, items: readonly string[]): readonly string[] {
  return [...countsOf(items)].map(([item, count]) => `${count} ${what}: ${item}`)
}

function countsOf(items: readonly string[]): Map<string, number> {
  const counts = new Map<string, number>()
  for (const item of items) counts.set(item, (counts.get(item) ?? 0) + 1)
  return counts
}
