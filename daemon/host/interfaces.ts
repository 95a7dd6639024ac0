import { networkInterfaces } from 'node:os'
import type { Commands } from '../../agent/tools/commands.ts'
import type { Clock } from '../../runtime/clock.ts'
import { withoutFloating } from '../proxy/floating-record.ts'
import type { Interfaces } from './choose-addresses.ts'

/** How long the interface list is cached, so that checks that run together share it. */
const MAX_AGE_MS = 500

/**
 * Returns a function that lists the host's network interfaces. The result is cached, because each
 * container adds interfaces and listing them costs more than all the other periodic checks.
 */
export function interfacesOf(clock: Clock, runDir: string, commands?: Commands): () => Interfaces {
  let listed: Interfaces = {}
  let all: ReturnType<typeof networkInterfaces> = {}
  let listedStamp: string | undefined
  let listedMs = -Infinity
  return () => {
    const nowMs = clock.monotonic()
    if (nowMs - listedMs > MAX_AGE_MS) {
      const stamp = commands?.stamp?.('devices')
      if (stamp === undefined || stamp !== listedStamp) all = networkInterfaces()
      listedStamp = stamp
      listed = withoutFloating(all, runDir)
      listedMs = nowMs
    }
    return listed
  }
}
