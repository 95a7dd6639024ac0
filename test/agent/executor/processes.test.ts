// Goal: a container whose process has exited is not reported as running just because the engine is
// busy.
// Method: in virtual time, use in-memory /proc files and an engine that is slow to notice the exit.
import t from 'tap'
import { DockerController } from '../../../agent/executor/docker/controller.ts'
import type { TaskDeps } from '../../../agent/executor/docker/controller-deps.ts'
import { Processes } from '../../../agent/executor/docker/processes.ts'
import { TaskState } from '../../../proto/index.ts'
import { SimClock } from '../../../runtime/clock.ts'
import { aTask, advance } from '../builders.ts'

const none = (): undefined => undefined

/** Writes the /proc files for a process of container `id`. */
function appear(files: Map<string, string>, pid: number, id: string, state = 'S'): void {
  files.set(`/proc/${pid}/cgroup`, `0::/system.slice/docker-${id}.scope\n`)
  files.set(`/proc/${pid}/stat`, `${pid} (a) S (b) ${state} 1 7 7 0 -1`)
}

t.test(
  "detects a process exit through /proc if the engine's processes are visible there",
  async t => {
    const files = new Map<string, string>()
    const processes = new Processes({ read: path => files.get(path), link: none })
    t.equal(
      processes.hasExited(7, 'c1'),
      false,
      'the engine’s processes may be in a separate PID namespace',
    )
    t.equal(processes.isRunning(7, 'c1'), false)
    appear(files, 7, 'c1')
    t.equal(processes.hasExited(7, 'c1'), false)
    t.equal(processes.isRunning(7, 'c1'), true)
    t.equal(processes.hasExited(7, 'c2'), true, 'the PID now belongs to a different container')
    appear(files, 7, 'c1', 'Z')
    t.equal(processes.hasExited(7, 'c1'), true, 'a zombie process is treated as exited')
    files.clear()
    t.equal(processes.hasExited(7, 'c1'), true)
  },
)

t.test(
  'an observation waits until a busy engine notices the exit, or until the timeout',
  async t => {
    const clock = new SimClock()
    const state = { Status: 'running', Running: true, Pid: 7, ExitCode: 0, Error: '' }
    const adapter = {
      inspect: async () => ({
        Id: 'c1',
        State: state,
        Config: {},
        HostConfig: {},
        NetworkSettings: { Ports: {} },
      }),
    }
    const processes = { hasExited: () => true }
    const controller = new DockerController(
      aTask({ status: { state: TaskState.RUNNING } }),
      { secret: none, config: none, node: none as never },
      { clock, adapter, processes, outOfMemory: new Set() } as unknown as TaskDeps,
    )
    const phases: string[] = []
    const observe = (): void => void controller.observe().then(({ phase }) => phases.push(phase))
    observe()
    await advance(clock, 3_000)
    t.same(phases, [])
    Object.assign(state, { Status: 'exited', Running: false })
    await advance(clock, 100)
    t.same(phases, ['exited'])
    Object.assign(state, { Status: 'running', Running: true })
    observe()
    await advance(clock, 11_000)
    t.same(phases, ['exited', 'running'], 'the engine’s state is used after the timeout')
  },
)
