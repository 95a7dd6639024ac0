import type { ChildProcess } from 'node:child_process'
import { getPriority } from 'node:os'
import { OOM_SCORE_MAX, setOomScore } from '../../runtime/oom-killer.ts'
import { shellCommand } from '../../runtime/shell-script.ts'

/**
 * Niceness at which a tool gets a third of the CPU weight of a container (containers run at
 * niceness 0), so that it still finishes on a busy host.
 */
const NICENESS = 5
const WEIGHT = 33

/**
 * Niceness only affects scheduling within one cgroup or, without cgroups, one session (see
 * autogroup in sched(7)). This script therefore moves the tool out of the daemon's systemd unit and
 * session, which both have a higher priority than containers. Any step is allowed to fail, because
 * hosts differ. Only hosts with systemd have busctl.
 */
const LOWER = `{
  grep -q '/skein[^/]*\\.service$' /proc/self/cgroup &&
    busctl --timeout=5 call org.freedesktop.systemd1 /org/freedesktop/systemd1 \\
      org.freedesktop.systemd1.Manager StartTransientUnit 'ssa(sv)a(sa(sv))' \\
      "skein-tool-$$.scope" fail 4 PIDs au 1 $$ CPUWeight t ${WEIGHT} IOWeight t ${WEIGHT} \\
      CollectMode s inactive-or-failed 0
  echo ${NICENESS} >/proc/self/autogroup
  ionice -c 2 -n 7 -p $$
} </dev/null >/dev/null 2>&1
exec "$@"`

/**
 * Returns a command line that runs a tool with lower CPU and I/O priority than containers. The tool
 * keeps the PID of the spawned process, unless that process is a process group leader. If the tool
 * is missing, the exit code is 127.
 */
export function atLowPriority(argv: readonly string[]): readonly [string, ...string[]] {
  return atLowNiceness(shellCommand(LOWER, ...argv))
}

/** Like atLowPriority(), but the tool stays in the daemon's systemd unit. */
export function atLowNiceness(argv: readonly string[]): readonly [string, ...string[]] {
  const steps = String(Math.max(0, NICENESS - getPriority()))
  return ['setsid', '--wait', 'nice', '-n', steps, ...argv]
}

/**
 * Makes a tool the OOM killer's first choice, instead of inheriting the daemon's protection.
 * Otherwise the kernel would kill containers to make room for a backup.
 */
export function dropOomProtection({ pid }: ChildProcess): void {
  if (pid !== undefined) setOomScore(pid, OOM_SCORE_MAX)
}
