// Goal: a command shows what it is waiting for, and its final error gives that reason.
// Method: run commands against a fake daemon, and drive the reporter with a manual clock.
import t from 'tap'
import { WaitReporter } from '../../cli/wait/reporter.ts'
import { TaskState, WaitReason } from '../../proto/index.ts'
import { waitOf } from '../../services/wait/wait.ts'
import { aTask } from './builders.ts'
import { started } from './started.ts'

t.test('a timeout and why give the reason of a task without an address', async t => {
  const { daemon, skein } = await started(t)
  daemon.onWrite = service =>
    daemon.putTask(aTask(service, { state: TaskState.NEW, nodeId: '', error: 'subnet is full' }))
  const { stderr } = await skein('service', 'create', '--timeout', '1s', '--name', 'web', 'img:1')
  t.match(
    stderr,
    /did not converge.*allocation for web\.1: subnet is full; .*scale the service down/s,
  )
  const report = JSON.parse((await skein('why', '--format', 'json', 'web')).stdout)
  t.match(report.Service.Waits, [{ Reason: 'allocation', Subject: 'web.1', Deadline: null }])
})

t.test('a command without a display prints a lasting wait once', async t => {
  let [nowMs, printed] = [0, '']
  const clock = { now: () => nowMs, monotonic: () => nowMs }
  const stderr = { write: (text: string) => void (printed += text) }
  const reporter = new WaitReporter({ clock, stderr })
  const start = (subject: string) => waitOf(WaitReason.WAIT_START, { subject })
  for (; nowMs < 30_000; nowMs += 1_000) reporter.observe(start(nowMs < 9_000 ? 'a.1' : 'a.2'))
  t.match(printed, /^Waiting for the new task of a\.2 to start; .*\n$/)
  t.match(reporter.lines(), [/a\.2/])
  reporter.observe(undefined)
  t.same(reporter.lines(), [])
})
