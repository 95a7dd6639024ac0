// A Docker API for console edits, which keeps the store up to date as the routes and agents do.
import { Readable } from 'node:stream'
import type { DockerApiCall } from '../../daemon/api/docker/call.ts'
import { done, type HttpResponse, ok } from '../../daemon/api/http/response.ts'
import { make } from '../../proto/codec.ts'
import { v1, TaskState } from '../../proto/index.ts'
import type { Caller } from '../../proto/service.ts'
import { StatusError } from '../../runtime/errors.ts'
import { ROOT, type startHttpsApi } from './api/https/fixture.ts'

interface FakeContainer {
  name: string
  state: string
  policy: string
  address: string
}

/** One container with a static address and `--restart always`. Its new image is missing. */
export class FakeDocker {
  readonly containers = new Map<string, FakeContainer>([
    ['old', { name: 'app', state: 'running', policy: 'always', address: '10.0.1.9' }],
  ])
  readonly requests: string[] = []
  /** Runs before each request, and may throw. */
  before: (line: string) => void | Promise<void> = () => undefined
  hasImage = false
  newState = {}
  newImage = 'sha256:1'
  /** The routed, open and published port of each container, by the engine's ID. */
  ports: Record<string, { routed?: number; open?: number[]; published?: number }> = {}
  mostRunning = 1
  autoRemove = false
  cluster: Awaited<ReturnType<typeof startHttpsApi>> | undefined
  /** The IDs of the stored objects, by the engine's ID. */
  readonly ids = new Map<string, string>()

  get state(): string {
    return [...this.containers]
      .map(([id, each]) => [id, ...Object.values(each)].join(' ').trim())
      .join(', ')
  }

  async respond(call: DockerApiCall, caller?: Caller): Promise<HttpResponse> {
    const line = `${call.method} ${call.path} ${call.text('name')}`.trim()
    this.requests.push(line)
    await this.before(line)
    call.signal.throwIfAborted()
    if (call.flag('v')) throw new Error('volumes must be kept')
    const response = this.#apply(call, await call.bodyText())
    const running = [...this.containers.values()].filter(({ state }) => state === 'running')
    this.mostRunning = Math.max(this.mostRunning, running.length)
    await this.store(caller).catch((error: unknown) => {
      for (const id of this.containers.keys()) if (!this.ids.has(id)) this.containers.delete(id)
      throw error
    })
    return response
  }

  async store(creator: Caller = ROOT): Promise<void> {
    if (!this.cluster) return
    const { control, store } = this.cluster
    for (const [containerId, id] of this.ids) {
      if (this.containers.has(containerId)) continue
      this.ids.delete(containerId)
      await control.removeContainer({ id, force: true }, ROOT)
    }
    for (const [containerId, { name, state, policy, address }] of this.containers) {
      const { routed, open, published } = this.ports[containerId] ?? {}
      const routePorts = routed === undefined ? [] : [routed]
      const spec = make(v1.StandaloneContainerSpec, {
        annotations: { name },
        task: { container: { image: 'app:1' } },
        engineConfig: Buffer.from('{"Image":"app:1"}'),
        autoRemove: this.autoRemove,
        restartPolicy: policy,
        ports: published ? [{ published, target: 80 }] : [],
      })
      const id = this.ids.get(containerId)
      const { container } = id
        ? await control.updateContainer({ id, name, restartPolicy: policy, pinToNode: false }, ROOT)
        : await control.createContainer(make(v1.CreateContainerRequest, { spec }), creator)
      this.ids.set(containerId, container?.id ?? '')
      const {
        status,
        networks,
        spec: taskSpec,
      } = make(v1.Task, {
        status: {
          state: TaskState.RUNNING,
          container: { containerId, state, listeners: open ? { ports: open } : null },
        },
        networks: address ? [{ networkId: 'back', address }] : [],
        spec: { networks: address ? [{ target: 'back', addresses: [address] }] : [] },
      })
      await store.update(tx => {
        const task = tx.get('task', container?.taskId ?? '')
        if (task)
          tx.update('task', { ...task, status, networks, routePorts, spec: taskSpec, nodeId: 'm1' })
      })
    }
  }

  #apply(call: DockerApiCall, text: string): HttpResponse {
    const [, kind, id = '', action = call.method] = call.path.split('/')
    const [name, address] = [call.text('name'), /10\.0\.1\.9/.exec(text)?.[0] ?? '']
    const all = [...this.containers.values()]
    if (kind === 'images') {
      this.hasImage = call.text('fromImage') === 'app:2'
      const line = JSON.stringify(this.hasImage ? { status: 'done' } : { error: 'no such tag' })
      return { status: 200, stream: Readable.from([Buffer.from(line)]) }
    }
    if (
      all.some(
        each => each.name === name || (address && each.address === address && id === 'create'),
      )
    )
      throw new StatusError('AlreadyExists', 'in use')
    if (id === 'create') {
      if (!this.hasImage) throw new StatusError('NotFound', 'No such image')
      const Id = name === 'app' ? 'new' : 'trial'
      this.containers.set(Id, { name, state: 'created', policy: 'always', address })
      return ok({ Id })
    }
    const container = this.containers.get(kind === 'networks' ? 'old' : id)
    if (!container) throw new StatusError('NotFound', 'No such container')
    if (action === 'json')
      return ok({
        Name: `/${container.name}`,
        Image: id === 'new' ? this.newImage : 'sha256:1',
        State: { Status: container.state, ...(id === 'new' && this.newState) },
      })
    if (kind === 'networks') container.address = address
    if (action === 'rename') container.name = name
    if (action === 'update') container.policy = JSON.parse(text).RestartPolicy.Name
    if (action === 'start') container.state = 'running'
    if (action === 'stop') container.state = 'exited'
    if (action === 'DELETE') this.containers.delete(id)
    return done(204)
  }
}
