// Goal: a service's task reports its anonymous volumes before its first write, however the service
// was created, so that no successor overlaps with it.
// Method: observe a fixed engine response with the real controller.
import t from 'tap'
import { DockerController } from '../../../agent/executor/docker/controller.ts'
import { leavesVolumes } from '../../../agent/task/volume-report.ts'
import { TaskState } from '../../../proto/index.ts'
import { SimClock } from '../../../runtime/clock.ts'
import { aTask } from '../builders.ts'

async function isKept(target: string, init: Parameters<typeof aTask>[0] = {}): Promise<boolean> {
  const inspect = {
    Id: 'c1',
    State: { Status: 'running', Running: true, Pid: 7, StartedAt: new Date(0).toISOString() },
    Config: {},
    HostConfig: {},
    NetworkSettings: { Ports: {} },
    Mounts: [{ Name: 'a'.repeat(64), Destination: target }],
  }
  const deps = {
    clock: new SimClock(),
    adapter: { inspect: async () => inspect },
    processes: { hasExited: () => false, isRunning: () => true },
  }
  const task = aTask({ status: { state: TaskState.RUNNING }, ...init })
  return leavesVolumes(task, await new DockerController(task, {} as never, deps as never).observe())
}

t.test('a volume is kept even though the managers have not requested it', async t => {
  t.ok(await isKept('/data'))
})

t.test('temporary files, and the volumes of jobs and earlier tasks, are not kept', async t => {
  t.notOk(await isKept('/tmp'))
  t.notOk(await isKept('/data', { desiredState: TaskState.COMPLETE }))
  t.notOk(await isKept('/data', { status: { state: TaskState.FAILED } }))
})
