// Kills the leader and retries a write until another manager accepts it. This process runs at a
// daemon's priority, because the managers and agents keep all cores busy.
import * as grpc from '@grpc/grpc-js'
import { raisePriority } from '../../../daemon/process/priority.ts'
import { unary } from '../../../proto/call.ts'
import { clientFor } from '../../../proto/grpc.ts'
import { v1 } from '../../../proto/index.ts'
import { serveParent } from '../child.ts'

const LIMIT_MS = 60_000
const PAUSE_MS = 5

export interface Question {
  /** Process ID of the leader. */
  readonly leaderPid: number
  /** The control socket of a manager other than the leader. */
  readonly socket: string
}

raisePriority()

/** Responds with the number of seconds until the first write was accepted. */
serveParent<Question>(async ({ leaderPid, socket }) => {
  const control = clientFor(v1.Control, v1, socket, grpc.credentials.createInsecure())
  await unary(control, control.getManagerStatus, {})
  const startMs = performance.now()
  process.kill(leaderPid, 'SIGKILL')
  for (let tries = 0; ; tries++) {
    const spec = { annotations: { name: `after-${leaderPid}-${tries}` }, data: new Uint8Array([1]) }
    try {
      await unary(control, control.createConfig, { spec }, { timeoutMs: LIMIT_MS })
      return (performance.now() - startMs) / 1000
    } catch (error) {
      if (performance.now() - startMs > LIMIT_MS) throw error
      await new Promise(resume => setTimeout(resume, PAUSE_MS))
    }
  }
})
