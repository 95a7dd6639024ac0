// Goal: replacing a container never leaves two writers, and any failure leaves the old container
// running under its name.
// Method: replace a container in a fake Docker API that fails at each request in turn, and call the
// console's route as users.
import { request } from 'node:http'
import { Registry } from 'prom-client'
import t, { type Test } from 'tap'
import { InternalDockerClient } from '../../daemon/api/console/containers/client.ts'
import type { ContainerEditDeps } from '../../daemon/api/console/containers/lease.ts'
import { recoverEdit } from '../../daemon/api/console/containers/settle.ts'
import { consoleSite } from '../../daemon/api/console/site.ts'
import { ShutdownGuard } from '../../daemon/api/shutdown-guard.ts'
import { make } from '../../proto/codec.ts'
import { v1 } from '../../proto/index.ts'
import { type Clock, systemClock } from '../../runtime/clock.ts'
import { StatusError } from '../../runtime/errors.ts'
import { silentLog } from '../../runtime/log.ts'
import { documents } from '../support/documents.ts'
import { FakeDocker } from './fake-containers.ts'
import { ROOT, startHttpsApi } from './api/https/fixture.ts'

const FIXED = { IPAMConfig: { IPv4Address: '10.0.1.9' } }
const BODY = { Image: 'app:2', NetworkingConfig: { EndpointsConfig: { back: FIXED } } }
const OLD = 'old app running always 10.0.1.9'
const NEW = 'new app running always 10.0.1.9'

/** Skips the time for which a new container is monitored. */
const clock: Clock = {
  ...systemClock,
  after: (delayMs, run) => systemClock.after([3_000, 500].includes(delayMs) ? 0 : delayMs, run),
}

/** @param docker replaces the Docker API, including its authorization */
async function rig(t: Test, docker?: FakeDocker, autoRemove = false) {
  const shutdown = new ShutdownGuard()
  const at = await startHttpsApi(
    t,
    () => ({}),
    calls => {
      const site = consoleSite({
        calls: docker
          ? { ...calls, docker: (call, caller) => docker.respond(call, caller) }
          : calls,
        documents,
        shutdown,
        clock,
        log: silentLog,
        registry: new Registry(),
      })
      t.teardown(() => site.close())
      return site
    },
  )
  const engine = Object.assign(docker ?? new FakeDocker(), { cluster: at, autoRemove })
  await engine.store()
  const control: ContainerEditDeps['control'] = {
    getContainer: async given =>
      make(
        v1.GetContainerResponse,
        await at.control.getContainer(make(v1.GetContainerRequest, given), ROOT),
      ),
    updateContainer: async given =>
      make(
        v1.UpdateContainerResponse,
        await at.control.updateContainer(make(v1.UpdateContainerRequest, given), ROOT),
      ),
    removeContainer: async given =>
      at.control.removeContainer(make(v1.RemoveContainerRequest, given), ROOT),
  }
  const client = new InternalDockerClient(call => engine.respond(call), clock)
  const deps = { docker: client, control, clock, shutdown }
  const recover = (): Promise<void> => recoverEdit(deps, engine.ids.get('old') ?? '')
  const edits = () => at.store.view(tx => tx.list('container').flatMap(({ edit }) => edit ?? []))
  const admin = await at.tokenOf('a', 'admin')
  const body = { name: 'app', replaces: 'app', body: BODY }
  const launch = async (fields = {}, token = admin): Promise<string> =>
    (await at.ask('POST /api/containers', { token, body: { ...body, ...fields } })).text
  return { ...at, admin, body, launch, shutdown, deps, recover, edits }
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
    t.same(docker.requests.slice(0, 5), [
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
  const { launch, recover, edits } = await rig(t, docker)
  t.match(await launch(), 'Undoing the change also failed')
  await t.rejects(recover())
  t.match(edits(), [{ error: 'failed' }])
  t.match(docker.state, 'old app-old-old exited unless-stopped,')
  docker.before = failing()
  await recover()
  t.same([docker.state, edits()], [OLD, []])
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
  t.match(await (await rig(t, new FakeDocker(), true)).launch(), 'it was started with --rm')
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

t.test('the leader finishes or undoes an edit that is abandoned at any step', async t => {
  for (const ExitCode of [0, 1]) {
    const steps = Object.assign(new FakeDocker(), { newState: { ExitCode } })
    await (await rig(t, steps)).launch()
    const startedAt = steps.requests.indexOf('POST /containers/new/start')
    for (const [index, line] of steps.requests.entries()) {
      const docker = Object.assign(new FakeDocker(), { newState: { ExitCode } })
      const { launch, recover, edits } = await rig(t, docker)
      let recovered: unknown
      docker.before = async () => {
        if (docker.requests.length !== index + 1) return
        await recover()
        recovered = [docker.state, docker.mostRunning, edits()]
        failing(line)(line)
      }
      await launch()
      const expected = index > startedAt && ExitCode === 0 ? NEW : OLD
      t.same(recovered, [expected, 1, []], line)
      t.equal(docker.state, expected, 'the former holder changes nothing when it continues')
    }
  }
})

t.test('nobody else can take the name during an edit', async t => {
  const docker = new FakeDocker()
  const { launch, control } = await rig(t, docker)
  const spec = {
    annotations: { name: 'app' },
    task: { container: { image: 'app:1' } },
    engineConfig: Buffer.from('{}'),
  }
  t.plan(2)
  docker.before = async line => {
    if (line !== 'POST /containers/old/stop') return
    await t.rejects(
      control.createContainer(make(v1.CreateContainerRequest, { spec }), ROOT),
      /being edited/,
    )
  }
  t.match(await launch(), '{"warning":""}')
})

t.test('a container that served its route is replaced only by one that does too', async t => {
  for (const [before, routed, open, newImage, expected, response] of [
    [[80], 81, [80], 'sha256:2', OLD, /nothing listens on port 81.*was restored/],
    [[80], 0, [80], 'sha256:1', OLD, /has no port.*was restored/],
    [[80], 80, [], 'sha256:1', OLD, /nothing listens on port 80.*was restored/],
    [[80], 80, [], 'sha256:2', NEW, /"warning":"nothing listens/],
    [[80], 81, [81], 'sha256:1', NEW, /"warning":""/],
    [[], 81, [], 'sha256:1', NEW, /"warning":""/],
  ] as const) {
    const ports = { old: { routed: 80, open: [...before] }, new: { routed, open: [...open] } }
    const docker = Object.assign(new FakeDocker(), { ports, newImage })
    t.match(await (await rig(t, docker)).launch(), response)
    t.equal(docker.state, expected)

    const abandoned = Object.assign(new FakeDocker(), { ports, newImage })
    const { launch, recover } = await rig(t, abandoned)
    abandoned.before = async line => {
      if (line !== 'GET /containers/new/json') return
      abandoned.before = failing()
      await recover()
      failing(line)(line)
    }
    await launch()
    t.equal(abandoned.state, expected, 'the leader decides likewise')
  }
})

t.test('a published port that is in use is rejected before the old container stops', async t => {
  for (const published of [8080, 8081]) {
    const docker = new FakeDocker()
    docker.containers.set('other', { name: 'other', state: 'running', policy: 'no', address: '' })
    docker.ports = { old: { published: 8080 }, other: { published: 8081 }, trial: { published } }
    const isOwn = published === 8080
    t.match(await (await rig(t, docker)).launch(), isOwn ? '"warning":""' : 'already allocated')
    t.equal(docker.requests.includes('POST /containers/old/stop'), isOwn)
  }
})
