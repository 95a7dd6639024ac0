// Standalone containers for the simulated cluster, and the part of Docker Engine that runs them.
import { type HttpResponse, done, ok } from '../../daemon/api/http/response.ts'
import { removeTasks } from '../../manager/workloads/containers/recreate.ts'
import { taskOf } from '../../manager/workloads/containers/reconcile.ts'
import { type InitOf, make } from '../../proto/codec.ts'
import { type Task, TaskState, v1 } from '../../proto/index.ts'
import { type Harbour } from './harbour.ts'
import { MARKUP } from './harbour-stacks.ts'

export interface SimulatedContainer {
  readonly nodeId?: string
  readonly image: string
  readonly status: InitOf<typeof v1.ContainerStatus>
  readonly labels?: Readonly<Record<string, string>>
  readonly port?: readonly [published: number, target: number]
}

const blog = (service: string, dependsOn = ''): Readonly<Record<string, string>> => ({
  'com.docker.compose.project': 'blog',
  'com.docker.compose.service': service,
  'com.docker.compose.depends_on': dependsOn,
})

const SAMPLES: Readonly<Record<string, SimulatedContainer>> = {
  'blog-app-1': {
    image: 'ghost:5',
    status: { state: 'running' },
    labels: blog('app', 'db:service_started:false'),
    port: [8_081, 2_368],
  },
  'blog-db-1': {
    image: 'mariadb:11',
    status: { state: 'running', health: 'healthy' },
    labels: blog('db'),
  },
  grafana: { image: 'grafana/grafana:12.1', status: { state: 'running' }, port: [3_000, 3_000] },
  importer: {
    image: 'registry.example/importer:3',
    status: {
      state: 'restarting',
      exitCode: 1,
      crashLoop: { restarts: 7, exitCode: 1 },
      lastLogLines: [`starting ${MARKUP}`, 'FEED_URL is not set'],
    },
  },
  // Docker Engine marks a stopped container that has a health check as unhealthy.
  scratch: { image: 'debian:13', status: { state: 'exited', exitCode: 137, health: 'unhealthy' } },
}

const ENV = ['ADMIN_PASSWORD=swordfish']

const STATES: Readonly<Record<string, string>> = {
  start: 'running',
  restart: 'running',
  unpause: 'running',
  pause: 'paused',
  stop: 'exited',
  kill: 'exited',
}

/** Adds the containers, and returns a log of the requests that change them, such as `stop grafana`. */
export async function addContainers(
  harbour: Harbour,
  samples = SAMPLES,
): Promise<readonly string[]> {
  const { store, agents } = harbour.world
  // The simulated agents would replace the containers' states with a plain "running".
  for (const agent of agents.values()) {
    const report = agent.report.bind(agent)
    agent.report = (task, ...rest) => {
      if (!(task.serviceName in samples)) report(task, ...rest)
    }
  }
  await store.update(tx => {
    for (const [at, [name, sample]] of Object.entries(samples).entries()) {
      const { image, labels = {}, port, status, nodeId = 'h1' } = sample
      const container = make(v1.StandaloneContainer, {
        id: `container-${name}`,
        taskId: `task-${name}`,
        spec: {
          annotations: { name, labels },
          task: { container: { image, labels } },
          engineConfig: Buffer.from(JSON.stringify({ Image: image, Env: ENV, Labels: labels })),
          ports: port ? [{ published: port[0], target: port[1] }] : [],
        },
      })
      const containerId = `c${at}`.padEnd(64, 'e')
      tx.create('container', container)
      tx.create('task', {
        ...taskOf(container, container.taskId, at),
        nodeId,
        status: make(v1.TaskStatus, {
          state: TaskState.RUNNING,
          container: { ...status, containerId },
        }),
      })
    }
  })
  const requests: string[] = []
  const otherwise = harbour.calls.docker.bind(harbour.calls)
  const docker: typeof otherwise = async (call, caller) => {
    const [, id, action = 'rm'] = /^\/containers\/(c\de+)(?:\/(\w+))?$/.exec(call.path) ?? []
    const task = store
      .view(tx => tx.list('task'))
      .find(({ status }) => id && status?.container?.containerId === id)
    if (!task || action === 'exec') return otherwise(call, caller)
    if (action === 'json') return inspect(task)
    requests.push(`${action} ${task.serviceName}`)
    return change(harbour, task, action)
  }
  Object.assign(harbour.calls, { docker })
  return requests
}

async function change({ world }: Harbour, task: Task, action: string): Promise<HttpResponse> {
  await world.store.update(tx => {
    const container = tx.get('container', task.containerWorkloadId)
    if (action === 'rm' && container) {
      removeTasks(tx, container)
      return tx.delete('container', container.id)
    }
    const containerId = task.status?.container?.containerId ?? ''
    const status = make(v1.TaskStatus, {
      state: TaskState.RUNNING,
      observedAtMs: world.clock.now(),
      container: { containerId, state: STATES[action] ?? '' },
    })
    tx.update('task', { ...(tx.get('task', task.id) ?? task), status })
  })
  return done(204)
}

function inspect({ serviceName: name, spec, status }: Task): HttpResponse {
  return ok({
    Id: status?.container?.containerId,
    Name: `/${name}`,
    Path: '/entrypoint.sh',
    Args: ['serve', '--title', 'Our site'],
    RestartCount: status?.container?.crashLoop?.restarts ?? 0,
    State: {
      StartedAt: new Date(Date.now() - 3_600_000).toISOString(),
      FinishedAt: '0001-01-01T00:00:00Z',
      Error: '',
    },
    Config: {
      Image: spec?.container?.image,
      Env: [...ENV, 'PATH=/usr/local/bin:/usr/bin'],
    },
    HostConfig: { RestartPolicy: { Name: 'unless-stopped' }, Memory: 512 * 2 ** 20 },
    Mounts: [
      { Type: 'volume', Name: `${name}-data`, Source: '', Destination: '/var/lib/data', RW: true },
    ],
    NetworkSettings: { Networks: { bridge: { IPAddress: '172.17.0.2' } } },
  })
}
