// Goal: replacing a container never leaves two writers, and any failure leaves the old container
// running under its name.
// Method: replace a container in a fake Docker API that fails at each request in turn, and call the
// console's route as users.
import { request } from 'node:http'
import { Readable } from 'node:stream'
import { Registry } from 'prom-client'
import t, { type Test } from 'tap'
import { consoleSite } from '../../daemon/api/console/site.ts'
import type { DockerApiCall } from '../../daemon/api/docker/call.ts'
import { done, type HttpResponse, ok } from '../../daemon/api/http/response.ts'
import { ShutdownGuard } from '../../daemon/api/shutdown-guard.ts'
import { make } from '../../proto/codec.ts'
import { v1 } from '../../proto/index.ts'
import { systemClock } from '../../runtime/clock.ts'
import { StatusError } from '../../runtime/errors.ts'
import { silentLog } from '../../runtime/log.ts'
import { documents } from '../support/documents.ts'
import { ROOT, startHttpsApi } from './api/https/fixture.ts'

const FIXED = { IPAMConfig: { IPv4Address: '10.0.1.9' } }
const BODY = { Image: 'app:2', NetworkingConfig: { EndpointsConfig: { back: FIXED } } }
const OLD = 'old app running always 10.0.1.9'
const NEW = 'new app running always 10.0.1.9'

interface FakeContainer {
  name: string
  state: string
  policy: string
  address: string
}

/** One container with a static address and `--restart always`. Its new image is missing. */
class FakeDocker {
  readonly containers = new Map<string, FakeContainer>([
    ['old', { name: 'app', state: 'running', policy: 'always', address: '10.0.1.9' }],
  ])
  readonly requests: string[] = []
  /** Runs before each request, and may throw. */
  before: (line: string) => void | Promise<void> = () => undefined
  hasImage = false
  newState = {}
  mostRunning = 1

  get state(): string {
    return [...this.containers]
      .map(([id, each]) => [id, ...Object.values(each)].join(' ').trim())
      .join(', ')
  }

  async respond(call: DockerApiCall): Promise<HttpResponse> {
    const line = `${call.method} ${call.path} ${call.text('name')}`.trim()
    this.requests.push(line)
    await this.before(line)
    call.signal.throwIfAborted()
    if (call.flag('v')) throw new Error('volumes must be kept')
    const response = this.#apply(call, await call.bodyText())
    const running = [...this.containers.values()].filter(({ state }) => state === 'running')
    this.mostRunning = Math.max(this.mostRunning, running.length)
    return response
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
        State: { Running: container.state === 'running', ...(id === 'new' && this.newState) },
        HostConfig: { RestartPolicy: { Name: container.policy } },
        NetworkSettings: { Networks: { back: FIXED } },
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

/** @param docker replaces the Docker API, including its authorization */
async function rig(t: Test, docker?: FakeDocker, autoRemove = false) {
  const shutdown = new ShutdownGuard()
  const at = await startHttpsApi(
    t,
    () => ({}),
    calls => {
      const site = consoleSite({
        calls: docker ? { ...calls, docker: call => docker.respond(call) } : calls,
        documents,
        shutdown,
        clock: systemClock,
        log: silentLog,
        registry: new Registry(),
      })
      t.teardown(() => site.close())
      return site
    },
  )
  const spec = make(v1.StandaloneContainerSpec, {
    annotations: { name: 'app' },
    task: { container: { image: 'app:1' } },
    engineConfig: Buffer.from('{"Image":"app:1"}'),
    autoRemove,
  })
  await at.control.createContainer(make(v1.CreateContainerRequest, { spec }), ROOT)
  await at.store.update(tx => {
    const status = make(v1.TaskStatus, { container: { containerId: 'old' } })
    for (const task of tx.list('task')) tx.update('task', { ...task, status, nodeId: 'm1' })
  })
  const admin = await at.tokenOf('a', 'admin')
  const body = { name: 'app', replaces: 'app', body: BODY }
  const launch = async (fields = {}, token = admin): Promise<string> =>
    (await at.ask('POST /api/containers', { token, body: { ...body, ...fields } })).text
  return { ...at, admin, body, launch, shutdown }
}

const failing =
  (...lines: readonly string[]) =>
  (line: string): void => {
    if (lines.includes(line)) throw new StatusError('Unknown', 'failed')
  }

t.test(
  'the image is pulled and the settings are tested before the old container changes',
  async t => {
    const docker = new FakeDocker()
    t.match(await (await rig(t, docker)).launch(), '{"warning":""}')
    t.equal(docker.state, NEW)
    t.same(docker.requests.slice(1, 6), [
      'POST /containers/create app-new-old',
      'POST /images/create',
      'POST /containers/create app-new-old',
      'DELETE /containers/trial',
      'POST /containers/old/rename app-old-old',
    ])
    t.equal(docker.mostRunning, 1)
  },
)

t.test('a failed pull changes nothing', async t => {
  const docker = new FakeDocker()
  t.match(await (await rig(t, docker)).launch({ body: { Image: 'app:3' } }), 'no such tag')
  t.same(
    docker.requests.filter(line => line.includes('/old/')),
    ['GET /containers/old/json'],
  )
})

t.test('the old container is restored after a failure at any step', async t => {
  const steps = new FakeDocker()
  await (await rig(t, steps)).launch()
  for (const [index, line] of steps.requests.entries()) {
    if (line.startsWith('DELETE')) continue
    const docker = new FakeDocker()
    docker.before = each => (docker.requests.length === index + 1 ? failing(line)(each) : undefined)
    t.match(await (await rig(t, docker)).launch(), '"message":"failed', line)
    t.same([docker.state, docker.mostRunning], [OLD, 1], line)
  }
})

t.test('the old container is restored if the new one crashes after its start', async t => {
  for (const crashed of [{ Running: false }, { Restarting: true }]) {
    const docker = new FakeDocker()
    docker.newState = { ...crashed, ExitCode: 1 }
    t.match(await (await rig(t, docker)).launch(), /exited with code 1.*was restored/)
    t.equal(docker.state, OLD)
  }
})

t.test('the old container stays stopped while the new one may be running', async t => {
  const docker = new FakeDocker()
  docker.before = failing('POST /containers/new/start', 'DELETE /containers/new')
  t.match(await (await rig(t, docker)).launch(), 'app-old-old was not restored')
  t.match(docker.state, 'old app-old-old exited unless-stopped,')
})

t.test('an old container that cannot be removed does not start with its engine', async t => {
  const docker = new FakeDocker()
  docker.before = failing('DELETE /containers/old')
  t.match(await (await rig(t, docker)).launch(), '"warning":"app-old-old could not be removed')
  t.equal(docker.state, `old app-old-old exited unless-stopped, ${NEW}`)
})

t.test('the replacement continues after the browser has disconnected', async t => {
  const docker = new FakeDocker()
  const { port, admin, body, ask } = await rig(t, docker)
  const headers = { authorization: `Bearer ${admin}`, 'content-type': 'application/json' }
  const browser = request({ port, method: 'POST', path: '/api/containers', headers })
  await new Promise<void>(finish => {
    docker.before = async line => {
      if (line === 'DELETE /containers/old') setImmediate(finish)
      if (!line.endsWith('/stop')) return
      browser.destroy()
      await ask('GET /api/oidc')
    }
    browser.on('error', () => undefined).end(JSON.stringify(body))
  })
  t.equal(docker.state, NEW)
})

t.test('a daemon that stops midway leaves one running container under the name', async t => {
  for (const [step, ExitCode, expected, response] of [
    ['POST /images/create', 0, OLD, 'is shutting down'],
    ['POST /containers/old/stop', 0, NEW, '{"warning":""}'],
    ['POST /containers/old/stop', 1, OLD, 'was restored'],
  ] as const) {
    const docker = new FakeDocker()
    docker.newState = { ExitCode }
    const { launch, shutdown } = await rig(t, docker)
    let stateAtExit: Promise<string> | undefined
    docker.before = line => {
      if (line === step) stateAtExit = shutdown.close(systemClock, 60_000).then(() => docker.state)
    }
    t.match(await launch(), response)
    t.same([await stateAtExit, docker.state], [expected, expected], step)
  }
})

t.test('a step that hangs does not keep the daemon from stopping', async t => {
  const shutdown = new ShutdownGuard()
  const hanging = shutdown.run(() => new Promise(() => undefined))
  await t.resolves(Promise.race([hanging, shutdown.close(systemClock, 1)]))
})

t.test('a new container that cannot start is removed', async t => {
  const docker = new FakeDocker()
  docker.containers.clear()
  docker.before = failing('POST /containers/new/start')
  t.match(await (await rig(t, docker)).launch({ replaces: '' }), '"message":"failed"')
  t.equal(docker.state, '')
})

t.test('a container that has been renamed, or was started with --rm, is rejected', async t => {
  const docker = new FakeDocker()
  t.match(await (await rig(t, docker)).launch({ name: 'web' }), 'no longer named web')
  t.match(await (await rig(t, docker, true)).launch(), 'it was started with --rm')
  t.same(docker.requests, [])
})

t.test("each request is authorized and audited as the user's own", async t => {
  const { launch, tokenOf, noted, asked } = await rig(t)
  t.match(await launch({}, await tokenOf('v', 'viewer')), 'PermissionDenied')
  const privileged = { replaces: '', body: { Image: 'app:2', HostConfig: { Privileged: true } } }
  t.match(await launch(privileged, await tokenOf('d', 'deployer')), /PermissionDenied.*host/)
  t.match(noted.at(-1), { who: 'd', action: 'POST /containers/create' })
  t.same(
    asked.filter(line => !line.startsWith('GET')),
    [],
  )
})
