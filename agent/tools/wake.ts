// rsync 3.5.0 to 3.5.3 can miss the signal with which one of its processes ends another, if that
// arrives just before poll(2). The finished rsync then idles for 60 s, while containers are paused
// or stopped. Any other signal makes it notice, and SIGCHLD has no further effect. Nothing is
// killed, so only rsync's own exit code says whether a copy is complete. A copy between nodes
// does not need this, because the end of its connection wakes rsync.
import type { ChildProcess } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { systemClock } from '../../runtime/clock.ts'

const WAKE_MS = 500
/**
 * Matches the kernel function in which a process sleeps, or 0 if the kernel does not say. A signal
 * during any other call could make it fail, for example on a FUSE file system.
 */
const POLLING = /poll|select|^0$/

/** Regularly interrupts the idle waits of a tool and its descendants, until the tool exits. */
export function keepAwake(child: ChildProcess): void {
  const { pid } = child
  if (pid === undefined) return
  const tick = (): void => {
    wake(pid)
    cancel = systemClock.after(WAKE_MS, tick)
  }
  let cancel = systemClock.after(WAKE_MS, tick)
  child.once('exit', () => cancel())
}

function wake(pid: number): void {
  const read = (name: string): string => readFileSync(`/proc/${pid}/${name}`, 'latin1')
  try {
    for (const child of read(`task/${pid}/children`).match(/\d+/g) ?? []) wake(Number(child))
    if (POLLING.test(read('wchan'))) process.kill(pid, 'SIGCHLD')
  } catch {
    // The process has exited.
  }
}
