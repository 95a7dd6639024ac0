// Observes Skein and Swarm in the same way, through the Docker Engine API.
import { cpus } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Host } from '../lab/lab.ts'
import { engineCall, onStart } from '../support/engine-api.ts'
import { COMMAND, IMAGE } from './system.ts'

const QUIET_MS = 300
/** The machine is considered idle when at most this many cores are busy. */
const QUIET_CORES = 0.3

/** Counts the running containers that have all of the given labels, across the given hosts. */
export async function countRunning(
  hosts: readonly Host[],
  ...label: readonly string[]
): Promise<number> {
  return (await Promise.all(hosts.map(host => runningIds(host, ...label)))).flat().length
}

export async function runningIds(host: Host, ...label: readonly string[]): Promise<string[]> {
  const filters = encodeURIComponent(JSON.stringify({ label, status: ['running'] }))
  const list = await engineCall(host, 'GET', `/containers/json?filters=${filters}`)
  return (list as { Id: string }[]).map(({ Id }) => Id)
}

/**
 * Creates and starts containers directly on the engines, concurrently and with the same number on
 * each host.
 * @returns the seconds until all containers are running, and a function that removes them
 */
export async function startWithoutManagers(
  hosts: readonly Host[],
  count: number,
): Promise<{ readonly seconds: number; readonly remove: () => Promise<unknown> }> {
  const each = (work: (host: Host, name: string) => Promise<unknown>): Promise<unknown> =>
    Promise.all(
      Array.from({ length: count }, (_, n) => work(hosts[n % hosts.length] as Host, `plain-${n}`)),
    )
  const startMs = performance.now()
  await each(async (host, name) => {
    const body = { Image: IMAGE, Cmd: COMMAND }
    await engineCall(host, 'POST', `/containers/create?name=${name}`, body)
    await engineCall(host, 'POST', `/containers/${name}/start`)
  })
  return {
    seconds: (performance.now() - startMs) / 1000,
    remove: () => each((host, name) => engineCall(host, 'DELETE', `/containers/${name}?force=1`)),
  }
}

/** Returns the average seconds that an engine needs to replace a running container. */
export async function secondsToReplace(host: Host, count: number): Promise<number> {
  const startMs = performance.now()
  for (let n = 0; n < count; n++) await (await startWithoutManagers([host], 1)).remove()
  return (performance.now() - startMs) / 1000 / count
}

/**
 * Waits until the engines have no containers and the machine is quiet. Engines and the kernel clean
 * up for seconds after the last container has stopped, which would delay the next measurement.
 */
export async function untilQuiet(hosts: readonly Host[]): Promise<void> {
  const isEmpty = async (host: Host): Promise<boolean> =>
    ((await engineCall(host, 'GET', '/containers/json?all=1')) as unknown[]).length === 0
  await secondsUntil('removal', 300, async () =>
    (await Promise.all(hosts.map(isEmpty))).every(Boolean),
  )
  await secondsUntil('a quiet machine', 60, async () => {
    const beforeMs = busyMs()
    await sleep(QUIET_MS)
    return busyMs() - beforeMs < QUIET_CORES * QUIET_MS
  })
}

/** Returns the total CPU time used so far by all processes on the machine. */
export function busyMs(): number {
  return cpus().reduce((sum, { times }) => sum + times.user + times.sys, 0)
}

/**
 * Runs `act` and waits until `count` containers with the label are running. Uses engine events,
 * because polling would take CPU time away from the system being measured.
 * @returns seconds since `act` was called
 * @throws Error after `limitS` seconds
 */
export async function secondsToStart(
  hosts: readonly Host[],
  { count, label, limitS }: { count: number; label: string; limitS: number },
  act: () => Promise<void>,
): Promise<number> {
  let started = 0
  let onLast: () => void = () => undefined
  const last = new Promise<void>(resolve => (onLast = resolve))
  const note = (): void => {
    started += 1
    if (started === count) onLast()
  }
  const ends = await Promise.all(hosts.map(host => onStart(host, label, note)))
  const startMs = performance.now()
  const timer = setTimeout(onLast, limitS * 1_000)
  try {
    await act()
    await last
    const seconds = (performance.now() - startMs) / 1_000
    const running = await countRunning(hosts, label)
    if (running !== count) throw new Error(`${running} of ${count} containers run`)
    return seconds
  } finally {
    clearTimeout(timer)
    for (const end of ends) end()
  }
}

/**
 * Polls `holds` every 50 ms and returns the number of seconds until it returns true. An exception
 * counts as false.
 * @throws Error after `limitS` seconds
 */
export async function secondsUntil(
  what: string,
  limitS: number,
  holds: () => Promise<boolean>,
): Promise<number> {
  const startMs = performance.now()
  for (;;) {
    if (await holds().catch(() => false)) return (performance.now() - startMs) / 1000
    if (performance.now() - startMs > limitS * 1000)
      throw new Error(`${what}: not within ${limitS} s`)
    await new Promise(resume => setTimeout(resume, 50))
  }
}
