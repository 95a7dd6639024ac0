import { credentials } from '@grpc/grpc-js'
import { oneOff } from '../../proto/one-off.ts'
import { CLONE_REMEDY } from '../../services/model/clone.ts'
import type { HostFinding } from './finding.ts'

const LIMIT_MS = 3_000

/** Checks whether the managers have rejected this host as a clone of another node. */
export async function checkIdentity(controlSocket: string): Promise<readonly HostFinding[]> {
  const local = oneOff('Local', `unix:${controlSocket}`, credentials.createInsecure(), LIMIT_MS)
  // Other checks report a daemon that does not respond.
  const info = await local.info({}).catch(() => undefined)
  if (!info?.clone) return []
  const text = `this host is a clone of node ${info.nodeId}, so its tasks were stopped`
  return [{ part: 'identity', verdict: 'fault', text, next: CLONE_REMEDY }]
}
