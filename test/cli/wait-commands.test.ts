// Goal: a command that blocks says what it is waiting for, and repeats that when it times out.
// Method: run commands against a control API whose state never changes, on a clock that skips
// every pause.
import t, { type Test } from 'tap'
import type { Api } from '../../cli/connection.ts'
import { reportPreparation } from '../../cli/container/one-off-waits.ts'
import { Exit } from '../../cli/failure.ts'
import { make } from '../../proto/codec.ts'
import {
  GitState,
  OneOffStage,
  type Service,
  type Task,
  TaskState,
  v1,
  WaitReason,
} from '../../proto/index.ts'
import { type Clock, SimClock } from '../../runtime/clock.ts'
import { waitOf } from '../../services/wait/wait.ts'
import { aNode, aService, aTask } from './builders.ts'
import { started } from './started.ts'

const NOW_MS = 1_000_000
const nodes = [aNode('n1')]

function skippingClock(): Clock {
  let nowMs = NOW_MS
  return {
    now: () => nowMs,
    monotonic: () => nowMs,
    after(delayMs, fn) {
      const immediate = setImmediate(() => {
        nowMs += delayMs
        fn()
      })
      return () => clearImmediate(immediate)
    },
  }
}

/** Runs a command until it times out, and returns what it printed before its error and in it. */
async function timeOut(t: Test, line: string, responses: Readonly<Record<string, object>>) {
  const calls = Object.entries({ listNodes: { nodes }, ...responses })
  const control = Object.fromEntries(calls.map(([name, response]) => [name, async () => response]))
  const { skein } = await started(t, control as unknown as Api['control'], skippingClock())
  const { code, stderr } = await skein(...line.split(' '), '--timeout', '20s')
  t.equal(code, Exit.TIMEOUT, stderr)
  const [before = '', error = ''] = stderr.split('Error: ')
  return { before, error }
}

async function reports(
  t: Test,
  line: string,
  responses: Readonly<Record<string, object>>,
  wait: RegExp,
): Promise<void> {
  const { before, error } = await timeOut(t, line, responses)
  t.equal(before.match(new RegExp(wait, 'gi'))?.length, 1, `printed once: ${before}`)
  t.match(error, wait)
}

const job = aService({ name: 'job', spec: { replicatedJob: { totalCompletions: 1 } } })
const runOf = (queued: number, task: Task) => {
  const runs = { current: { iteration: 1 }, queued: Array.from({ length: queued }, () => ({})) }
  const service: Service = { ...job, runs: make(v1.JobRuns, runs) }
  return { runJob: { service }, getService: { service }, listTasks: { tasks: [task] } }
}

t.test('job run reports a task without a node', async t => {
  const task = aTask(job, { state: TaskState.PENDING, nodeId: '', error: 'no memory' })
  await reports(t, 'job run job', runOf(0, task), /waiting for a node for job\.1: no memory/)
})

t.test('job run reports the run that is ahead of its own', async t => {
  await reports(t, 'job run job', runOf(1, aTask(job)), /waiting for the current run to finish/)
})

t.test('job run says that a long job is running', async t => {
  const { before } = await timeOut(t, 'job run job', runOf(0, aTask(job)))
  t.match(before, /^Job job is still running; .*Ctrl-C\n$/)
})

const link = make(v1.GitLink, {
  spec: { annotations: { name: 'shop' } },
  attempt: { number: 1, state: GitState.GIT_AWAITING_IMAGE },
})
const syncOf = (fields: object) => {
  const response = { status: make(v1.GitLinkStatus, { link, ...fields }) }
  return { syncGit: response, getGitLog: response }
}

t.test('git sync reports a missing image with the time that is left', async t => {
  const facts = { subject: 'shop', detail: 'web:2 not found', deadlineMs: NOW_MS + 600_000 }
  const responses = syncOf({ wait: waitOf(WaitReason.WAIT_GIT_IMAGE, facts) })
  await reports(t, 'git sync shop', responses, /image of shop: web:2 not found \(at most 9m\d+s/)
})

const web = aService()
const removalOf = (leaving: object) => {
  const old = aTask(web, { desired: TaskState.REMOVE })
  const task = make(v1.Task, { ...old, leaving: { sinceMs: NOW_MS, waitMs: 60_000, ...leaving } })
  return {
    getService: { service: web },
    removeService: { warnings: [] },
    listTasks: { tasks: [task] },
  }
}

t.test('service rm reports a task that is slow to stop', async t => {
  const wait = /waiting for the old task on host-n1 to stop .*draining .*\(at most [\dm]+s more\)/
  await reports(t, 'service rm web', removalOf({ withdrawnAtMs: NOW_MS }), wait)
})

t.test('service rm names the host whose daemon holds up the task', async t => {
  const wait = /daemon is not running: the host of h2 .*availability pause h2/
  await reports(t, 'service rm web', removalOf({ unacknowledged: 'h2' }), wait)
})

t.test('stack stop reports that the dependents stop first', async t => {
  const stopStack = { services: [{ ...web, stopped: true }], warnings: [] }
  const responses = { stopStack, listTasks: { tasks: [aTask(web)] } }
  await reports(t, 'stack stop shop', responses, /waiting for the services that depend on web/)
})

const backupOf = (runId: string, fields: object = {}, users: readonly object[] = []) => {
  const backup = { runId, requests: [{ id: 'own' }] }
  const spec = { annotations: { name: 'data' } }
  const volume = make(v1.Volume, { id: 'v1', spec, backup, ...fields })
  const backupVolume = { volume, runId: 'own', warnings: [] }
  return { backupVolume, listVolumes: { volumes: [volume], users } }
}

t.test('volume backup reports an earlier backup, a move and a group', async t => {
  const line = 'volume backup data'
  await reports(t, line, backupOf('earlier'), /current backup to finish; .*--cancel data/)
  await reports(t, line, backupOf('own', { move: { id: 'm' } }), /volume move to finish/)
  const backupWait = waitOf(WaitReason.WAIT_GROUP, { subject: 'db.2', detail: 'of group db' })
  const grouped = backupOf('own', {}, [{ volumeId: 'v1', backupWait }])
  await reports(t, line, grouped, /waiting for db\.2 of group db/)
})

t.test('node demote reports the step that is outstanding', async t => {
  const node = make(v1.Node, { ...aNode('n1'), manager: {} })
  const responses = { getNode: { node }, updateNode: { node } }
  await reports(t, 'node demote n1', responses, /waiting for host-n1 to leave the managers/)
})

t.test('run prints each new reason until its command is prepared', async t => {
  const clock = new SimClock()
  let printed = ''
  const stderr = { write: (text: string) => void (printed += text) }
  const follower = { status: make(v1.OneOffStatus, {}) }
  const stop = reportPreparation({ clock, stderr }, follower, 'job')
  for (const message of ['', 'no node', 'no node', 'pulling']) {
    follower.status = make(v1.OneOffStatus, { stage: OneOffStage.ONE_OFF_PREPARING, message })
    clock.advance(10_000)
  }
  stop()
  t.match(printed, /^Waiting: no node; .*\nWaiting: pulling; .*\n$/)
})
