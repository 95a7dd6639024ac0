// Goal: request bodies that Swarm accepts from third-party clients also create services in Skein,
// and are returned as they were sent.
// Method: replay requests from the docker-py and dockerode test suites against a control API with
// an in-memory store.
import t from 'tap'
import { dockerApi } from './fixture.ts'

const ContainerSpec = { Image: 'alpine:3', Command: ['sleep', '99'] }

t.test('ignores unknown fields, with a warning for those inside TaskTemplate', async t => {
  const { ask } = await dockerApi(t)
  const ExposedPorts = [{ Protocol: 'tcp', Port: 6379 }]
  const silent = await ask('POST', '/services/create', {
    Name: 'a',
    TaskTemplate: { ContainerSpec },
    EndpointSpec: { ExposedPorts },
    Colour: 'red',
  })
  t.match(silent, { status: 201, json: { ID: String } })
  t.notOk((silent.json as { Warnings?: unknown }).Warnings)
  const mounts = [{ Type: 'volume', Source: 'v', Target: '/v', Speed: 9 }]
  const told = await ask('POST', '/services/create', {
    Name: 'b',
    TaskTemplate: { ContainerSpec: { ...ContainerSpec, Mounts: mounts, Height: 7, Empty: [] } },
  })
  t.match(told.json, {
    Warnings: ['unknown field ignored: TaskTemplate.ContainerSpec.Mounts[0].Speed and 1 more'],
  })
  const { Version, Spec } = (await ask('GET', '/services/b')).json as {
    readonly Version: { readonly Index: number }
    readonly Spec: object
  }
  const changed = { ...Spec, TaskTemplate: { ContainerSpec, Umask: 7 } }
  t.match((await ask('POST', `/services/b/update?version=${Version.Index}`, changed)).json, {
    Warnings: ['unknown field ignored: TaskTemplate.Umask'],
  })
})

t.test('returns a duration as it was sent, but uses at least one millisecond', async t => {
  const { ask, store } = await dockerApi(t)
  const RestartPolicy = { Condition: 'any', Delay: 5, Window: 1_000_001 }
  const body = {
    Name: 'a',
    TaskTemplate: { ContainerSpec, RestartPolicy },
    UpdateConfig: { Parallelism: 1, Delay: 5 },
  }
  t.equal((await ask('POST', '/services/create', body)).status, 201)
  t.match((await ask('GET', '/services/a')).json, {
    Spec: {
      TaskTemplate: { RestartPolicy: { Delay: 5, Window: 1_000_001 } },
      UpdateConfig: { Delay: 5 },
    },
  })
  const restart = store.view(tx => tx.resolve('service', 'a')).spec?.task?.restart
  t.match(restart, { delayMs: 1, windowMs: 2 })
})

t.test('returns a restart window of 0 if it was sent, without replacing any task', async t => {
  const { ask, store } = await dockerApi(t)
  const shown = async () =>
    (await ask('GET', '/services/a')).json as {
      readonly Version: { readonly Index: number }
      readonly Spec: { readonly TaskTemplate: { readonly RestartPolicy: object } }
    }
  const task = (): unknown => store.view(tx => tx.resolve('service', 'a')).spec?.task
  const policy = { Condition: 'any', Delay: 0, MaxAttempts: 0 }
  const bodyOf = (RestartPolicy: object) => ({
    Name: 'a',
    TaskTemplate: { ContainerSpec, RestartPolicy },
  })
  const updated = async (RestartPolicy: object): Promise<object> => {
    const { Index } = (await shown()).Version
    await ask('POST', `/services/a/update?version=${Index}`, bodyOf(RestartPolicy))
    return (await shown()).Spec.TaskTemplate.RestartPolicy
  }
  await ask('POST', '/services/create', bodyOf({ ...policy, Window: 0 }))
  t.strictSame((await shown()).Spec.TaskTemplate.RestartPolicy, { ...policy, Window: 0 })
  const before = task()
  t.strictSame(await updated(policy), policy)
  t.strictSame(task(), before)
})

t.test(
  'accepts every spread preference that Swarm accepts, and warns if it has no effect',
  async t => {
    const { ask } = await dockerApi(t)
    const spread = async (Name: string, SpreadDescriptor: string): Promise<unknown> => {
      const Placement = { Preferences: [{ Spread: { SpreadDescriptor } }] }
      const body = { Name, TaskTemplate: { ContainerSpec, Placement } }
      const { status, json } = await ask('POST', '/services/create', body)
      t.equal(status, 201)
      t.match((await ask('GET', `/services/${Name}`)).json, {
        Spec: { TaskTemplate: { Placement } },
      })
      return (json as { Warnings?: unknown }).Warnings
    }
    t.equal(await spread('a', 'node.id'), undefined)
    t.match(await spread('b', 'zone'), [/^spread preference "zone" is ignored/])
  },
)

t.test('a generic resource is requested by number and by name', async t => {
  const { ask } = await dockerApi(t)
  const GenericResources = [
    { DiscreteResourceSpec: { Kind: 'gpu', Value: 3 } },
    { NamedResourceSpec: { Kind: 'gpu', Value: 'test' } },
  ]
  const Resources = { Reservations: { GenericResources } }
  const body = { Name: 'a', TaskTemplate: { ContainerSpec, Resources } }
  t.equal((await ask('POST', '/services/create', body)).status, 201)
  t.match((await ask('GET', '/services/a')).json, { Spec: { TaskTemplate: { Resources } } })
})

t.test(
  'the rollback configuration is shown when it was set, or when defaults are requested',
  async t => {
    const { ask, store } = await dockerApi(t)
    const body = { Name: 'a', TaskTemplate: { ContainerSpec } }
    const RollbackConfig = { Parallelism: 2, Order: 'start-first' }
    await ask('POST', '/services/create', body)
    await ask('POST', '/services/create', { ...body, Name: 'b', RollbackConfig })
    const spec = async (path: string): Promise<object> =>
      ((await ask('GET', `/services/${path}`)).json as { readonly Spec: object }).Spec
    t.notOk('RollbackConfig' in (await spec('a')))
    t.match(await spec('a?insertDefaults=true'), { RollbackConfig: { Parallelism: 1 } })
    t.match(await spec('b'), { RollbackConfig })
    const { Version } = (await ask('GET', '/services/a')).json as { Version: { Index: number } }
    const sent = await ask('POST', `/services/a/update?version=${Version.Index}`, await spec('a'))
    t.equal(sent.status, 200)
    t.equal(
      store.view(tx => tx.resolve('service', 'a')).meta?.specVersion,
      Version.Index,
      'sending the response back does not change the service',
    )
  },
)

t.test('an update preserves subpath settings that the client does not support', async t => {
  const { ask, store } = await dockerApi(t)
  const bodyWith = (VolumeOptions: object): object => {
    const Mounts = [{ Type: 'volume', Source: 'vol', Target: '/v', VolumeOptions }]
    return { Name: 'a', TaskTemplate: { ContainerSpec: { ...ContainerSpec, Mounts } } }
  }
  await ask('POST', '/services/create', bodyWith({ Subpath: 'db' }))
  await store.update(tx => {
    const service = structuredClone(tx.resolve('service', 'a'))
    Object.assign(service.spec?.task?.container?.mounts[0] ?? {}, { volumeCreateSubpath: true })
    tx.update('service', service)
  })
  const update = async (api: string, options: object): Promise<readonly unknown[]> => {
    const version = store.view(tx => tx.resolve('service', 'a')).meta?.specVersion
    const { status } = await ask(
      'POST',
      `/v${api}/services/a/update?version=${version}`,
      bodyWith(options),
    )
    const mount = store.view(tx => tx.resolve('service', 'a')).spec?.task?.container?.mounts[0]
    return [status, mount?.volumeSubpath, mount?.volumeCreateSubpath]
  }
  t.same(await update('1.45', { Subpath: 'db' }), [200, 'db', true])
  t.same(await update('1.41', {}), [200, 'db', true])
  t.same(await update('1.45', {}), [200, '', false])
})
