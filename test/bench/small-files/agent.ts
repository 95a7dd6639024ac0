// The volume layer of one agent, which runs as a child process so that its memory can be measured.
import { appendFileSync, readFileSync, writeFileSync } from 'node:fs'
import { monitorEventLoopDelay } from 'node:perf_hooks'
import { backupVolumes } from '../../../agent/volumes/backup.ts'
import { make } from '../../../proto/codec.ts'
import { v1 } from '../../../proto/index.ts'
import { aNode } from '../../agent/volumes/checkpoint-fixture.ts'
import { serveParent } from '../child.ts'
import { type Cost, costOf } from './cost.ts'

/** A checkpoint of the volume `db` under `root`, or its backup if there is a repository. */
export interface VolumeJob {
  readonly root: string
  readonly repository?: string
}

export interface JobCost extends Cost {
  readonly pausedSeconds: number
  /** How far the agent's resident memory rose. */
  readonly addedMib: number
  readonly blockedSeconds: number
}

function statusMib(field: string): number {
  const status = readFileSync('/proc/self/status', 'utf8')
  return Number(new RegExp(`${field}:\\s+(\\d+)`).exec(status)?.[1]) / 1_024
}

serveParent(async ({ root, repository }: VolumeJob): Promise<JobCost> => {
  const node = aNode(root)
  const { side } = node
  const write = (): void => appendFileSync(`${side.path('db')}/app.db`, 'a row\n')
  side.volumes.users.add('app')
  side.volumes.pause = async id => {
    write()
    side.volumes.paused.add(id)
  }
  const run = async (): Promise<number | undefined> => {
    if (repository === undefined) return (await node.run('TAKE'))?.pausedMs
    const order = make(v1.BackupOrder, { backup: { repository, pause: true } })
    const set = { id: 'set', members: [{ volume: 'db', order }] }
    const [report] = await backupVolumes(side, set, new AbortController().signal, () => undefined)
    return report?.pausedMs
  }
  write()
  // This resets the peak to the current size.
  writeFileSync('/proc/self/clear_refs', '5')
  const beforeMib = statusMib('VmRSS')
  const delays = monitorEventLoopDelay()
  delays.enable()
  const { result: pausedMs = Number.NaN, ...cost } = await costOf(run)
  delays.disable()
  return {
    ...cost,
    pausedSeconds: pausedMs / 1_000,
    addedMib: statusMib('VmHWM') - beforeMib,
    blockedSeconds: delays.max / 1e9,
  }
})
