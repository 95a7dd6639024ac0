// Goal: a container whose process has ended does not count as running because its engine is busy.
// Method: an engine that notices the exit late, the kernel's files in memory, virtual time.
import t from 'tap'
import { DockerController, type TaskDeps } from '../../../agent/executor/docker/controller.ts'
import { Processes } from '../../../agent/executor/docker/processes.ts'
import { TaskState } from '../../../proto/index.ts'
import { SimClock } from '../../../runtime/clock.ts'
import { aTask, advance } from '../builders.ts'

const none = (): undefined => undefined

/** As the kernel shows a process of container `id`. */
function appear(files: Map<string, string>, pid: number, id: string, state = 'S'): void {
  files.set(`/proc/${pid}/cgroup`, `0::/system.slice/docker-${id}.scope\n`)
  files.set(`/proc/${pid}/stat`, `${pid} (a) S (b) ${state} 1 7 7 0 -1`)
}

t.test(
  "the kernel says whether a process has ended, if it shows the engine's processes",
  async t => {
    const files = new Map<string, string>()
    const processes = new Processes({ read: path => files.get(path), link: none })
    t.equal(processes.hasEnded(7, 'c1'), false, 'they may be in a namespace of their own')
    t.equal(processes.runs(7, 'c1'), false)
    appear(files, 7, 'c1')
    t.equal(processes.hasEnded(7, 'c1'), false)
    t.equal(processes.runs(7, 'c1'), true)
    t.equal(processes.hasEnded(7, 'c2'), true, 'its id belongs to a process of another')
    appear(files, 7, 'c1', 'Z')
    t.equal(processes.hasEnded(7, 'c1'), true, 'its parent had no CPU time yet')
    files.clear()
    t.equal(processes.hasEnded(7, 'c1'), true)
  },
)

t.test(
  'an observation waits until a busy engine has noticed the exit, or a time limit',
  async t => {
    const clock = new SimClock()
    const state = { Status: 'running', Running: true, Pid: 7, ExitCode: 0, Error: '' }
    const adapter = {
      inspect: async () => ({
        Id: 'c1',
        State: state,
        HostConfig: {},
        NetworkSettings: { Ports: {} },
      }),
    }
    const processes = { hasEnded: () => true }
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
    t.same(phases, ['exited', 'running'], 'the engine is believed in the end')
  },
)
